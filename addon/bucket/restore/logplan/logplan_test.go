package logplan

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"sluice/protocol/record"
	"sluice/replication/metadata"
	"sluice/storage/epoch"
)

// TestPlan runs testdata/*.txt. A case has a line for the store and one for each replica. "0..100" is a range
// of offsets, and "2@50" a leader epoch with its first offset.
func TestPlan(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			p := Partition{Leader: metadata.NoBroker, LeaderEpoch: 9, AcceptLoss: d.HasArg("accept-loss"), Mirrored: d.HasArg("mirrored")}
			if d.HasArg("epoch") {
				var e int
				d.ScanArgs(t, "epoch", &e)
				p.LeaderEpoch = record.LeaderEpoch(e)
			}
			for line := range strings.Lines(d.Input) {
				p.read(strings.Fields(line))
			}
			return p.describe(p.Next())
		})
	})
}

func (p *Partition) read(words []string) {
	has := func(word string) bool { return slices.Contains(words, word) }
	l := &Log{Leads: has("leads"), Incomplete: has("incomplete"), Differs: has("differs")}
	for _, word := range words {
		var e epoch.Entry
		var from, to int64
		if n, _ := fmt.Sscanf(word, "%d@%d", &e.Epoch, &e.StartOffset); n == 2 {
			l.Epochs = append(l.Epochs, e)
		}
		if n, _ := fmt.Sscanf(word, "%d..%d", &from, &to); n == 2 {
			l.StartOffset, l.LocalStartOffset, l.EndOffset, l.HighWatermark = from, from, to, to
		}
		_, _ = fmt.Sscanf(word, "local=%d", &l.LocalStartOffset)
		_, _ = fmt.Sscanf(word, "committed=%d", &l.HighWatermark)
	}
	if has("segments") || has("copy") {
		p.Stored = Stored{StartOffset: l.StartOffset, EndOffset: l.EndOffset, LastEpoch: l.lastEpoch(), Copy: has("copy"), Holes: has("holes")}
		if has("segments") {
			p.Stored.Epochs = l.Epochs
		}
		if has("open") {
			p.Stored.Open = 1
		}
		return
	}
	elected := has("leads") || has("elected")
	r := Replica{ID: metadata.BrokerID(len(p.Replicas) + 1), InSync: has("isr") || elected, Eligible: has("elr"), Lost: has("lost")}
	r.Expected = !has("down") && !r.Lost
	if r.Expected && !has("slow") {
		r.Log = l
	}
	if elected {
		p.Leader = r.ID
	}
	p.Replicas = append(p.Replicas, r)
}

func (p Partition) describe(step Step) string {
	text := []string{"unknown", "holds", "behind", "diverged"}[step.Relation]
	if step.Relation >= Behind {
		text += fmt.Sprintf(" from %d", step.From)
	}
	if step.Relation == Behind && step.Best.Log != nil {
		if offset, found := p.Stored.Sample(step.Best.Log); found {
			text += fmt.Sprintf(", sample %d", offset)
		}
	}
	if len(step.Absent) > 0 {
		text += fmt.Sprintf(", absent %v", step.Absent)
	}
	text += ": " + []string{
		"wait", "take offline", "recreate", "raise the epoch", "fill", "bring online", "elect", "finish",
		"refuse, diverged", "refuse, offline", "refuse, absent", "refuse, lost",
	}[step.Action]
	for _, r := range step.Targets {
		text += fmt.Sprintf(" %d", r.ID)
		if r.Log != nil && !p.Stored.Covers(r.Log) {
			text += " (keep aside)"
		}
	}
	switch {
	case step.Action == Fill:
		text += fmt.Sprintf(", start %d", step.StartOffset)
	case step.Action == Elect:
		text += fmt.Sprintf(" %d", step.Best.ID)
	case step.Abort:
		text += ", abort"
	}
	return text
}
