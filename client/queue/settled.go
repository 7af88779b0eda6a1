package queue

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/protocol/ext/queuewire"
)

// A dead letter that is redriven or purged out of turn is settled. The committed offset of its
// partition cannot pass it yet, so the offset's metadata lists it, and both change in one commit.

// MaxSettledRuns limits a partition's separate runs of settled letters, so that their list fits
// the 4,096 bytes of the default offset.metadata.max.bytes.
const MaxSettledRuns = 150

// ErrTooScattered means that the chosen letters would exceed MaxSettledRuns.
var ErrTooScattered = fmt.Errorf("more than %d separate runs of dead letters would be taken out of turn; redrive or purge the oldest ones first", MaxSettledRuns)

// formatSettled returns the metadata that lists runs, or "" for none.
func formatSettled(runs []span) string {
	if len(runs) == 0 {
		return ""
	}
	pairs := make([]string, len(runs))
	for i, run := range runs {
		pairs[i] = fmt.Sprintf("[%d,%d]", run.from, run.to)
	}
	return queuewire.SettledPrefix + "[" + strings.Join(pairs, ",") + "]"
}

// parseSettled reverses formatSettled. Other metadata, such as a tool's, lists nothing.
func parseSettled(metadata string) (runs []span, err error) {
	list, ours := strings.CutPrefix(metadata, queuewire.SettledPrefix)
	if !ours {
		return nil, nil
	}
	var pairs [][2]int64
	if err := json.Unmarshal([]byte(list), &pairs); err != nil {
		return nil, fmt.Errorf("malformed list of dead letters: %w", err)
	}
	previousEnd := int64(-1)
	for _, pair := range pairs {
		if pair[0] <= previousEnd || pair[1] <= pair[0] {
			return nil, fmt.Errorf("malformed list of dead letters: run %v is out of order", pair)
		}
		runs = append(runs, span{pair[0], pair[1]})
		previousEnd = pair[1]
	}
	return runs, nil
}

// settle takes a letter of the backlog out of it.
func (b backlog) settle(letter Letter) {
	runs := append(slices.Clone(b.settled[letter.Partition]), span{letter.Offset, letter.Offset + 1})
	slices.SortFunc(runs, func(a, b span) int { return cmp.Compare(a.from, b.from) })
	merged := runs[:1]
	for _, run := range runs[1:] {
		if last := &merged[len(merged)-1]; last.to == run.from {
			last.to = run.to
		} else {
			merged = append(merged, run)
		}
	}
	b.settled[letter.Partition] = merged
	b.advance(letter.Partition, b.from[b.topic][letter.Partition].At) // passes the letter if it is the first
}

func (b backlog) isSettled(partition int32, offset int64) bool {
	return b.nextUnsettled(partition, offset) != offset
}

// nextUnsettled returns the first offset from offset on that is not settled.
func (b backlog) nextUnsettled(partition int32, offset int64) int64 {
	for _, run := range b.settled[partition] {
		if run.from <= offset && offset < run.to {
			return run.to
		}
	}
	return offset
}

// settledAhead returns the runs that the start of the backlog has not passed.
func (b backlog) settledAhead(partition int32) []span {
	start := b.from[b.topic][partition].At
	return slices.DeleteFunc(slices.Clone(b.settled[partition]), func(run span) bool { return run.to <= start })
}

// progress returns the offsets to commit, with their metadata.
func (b backlog) progress() (offsets kadm.Offsets) {
	for partition, o := range b.from[b.topic] {
		o.Metadata = formatSettled(b.settledAhead(partition))
		offsets.Add(o)
	}
	return offsets
}

// clone returns a backlog that can be advanced and settled without changing b.
func (b backlog) clone() backlog {
	b.from = kadm.Offsets{b.topic: maps.Clone(b.from[b.topic])}
	b.settled = maps.Clone(b.settled)
	return b
}
