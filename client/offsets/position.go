package offsets

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client"
	"sluice/protocol/topicpartition"
)

// Position is a place in each of several partitions. The zero value is the end.
type Position struct {
	kind positionKind
	n    int64                       // by kind: an offset, a number of records, or Unix milliseconds
	each *map[string]map[int32]int64 // for atEach; a pointer keeps positions comparable
	// doubtful marks an offset that a user typed and that could be a time. Only Typed sets it.
	doubtful bool
}

type positionKind uint8

const (
	atEnd positionKind = iota
	atBeginning
	atOffset
	beforeEnd
	atTime
	atEach
)

// The positions without an argument.
var (
	Beginning = Position{kind: atBeginning}
	End       = Position{kind: atEnd}
)

// AtOffset is the same offset in every partition.
func AtOffset(offset int64) Position { return Position{kind: atOffset, n: offset} }

// AtEach is an offset for each partition, by topic. It is the start of a partition without one.
func AtEach(offsets map[string]map[int32]int64) Position {
	return Position{kind: atEach, each: &offsets}
}

// BeforeEnd is the first of the last n records. Resolving it reads them, which needs READ on the topic.
func BeforeEnd(n int64) Position { return Position{kind: beforeEnd, n: n} }

// AtTime is the first record at or after a time, or the end if there is none. Times before 1970
// count as 1970, because ListOffsets gives negative timestamps other meanings.
func AtTime(unixMs int64) Position { return Position{kind: atTime, n: max(unixMs, 0)} }

// IsBeginning reports whether the position is the beginning.
func (p Position) IsBeginning() bool { return p.kind == atBeginning }

// IsEnd reports whether the position is the end.
func (p Position) IsEnd() bool { return p.kind == atEnd }

// CountsRecords reports whether the position is from BeforeEnd.
func (p Position) CountsRecords() bool { return p.kind == beforeEnd }

// After reports whether p is known to lie after other, whatever a partition holds. It does not compare
// positions of different kinds, except the end with the beginning.
func (p Position) After(other Position) bool {
	switch {
	case p.kind != other.kind:
		return p.IsEnd() && other.IsBeginning()
	case p.kind == beforeEnd:
		return p.n < other.n
	}
	return p.n > other.n
}

// Resolve returns the position's offset in each partition of ranges, clamped to the range. It fails
// with a *BeyondError for a typed offset that is probably a time. It counts only committed records.
// A time is where ListOffsets finds it, as in Kafka's tools: that needs no READ, and is never too late.
func (p Position) Resolve(ctx context.Context, cl *kgo.Client, ranges Ranges) (map[string]map[int32]int64, error) {
	p, err := p.counted(ctx, cl, ranges, Decided)
	if err != nil {
		return nil, err
	}
	return p.locate(ctx, cl, ranges)
}

// counted turns a position that counts records into the offsets of those records.
func (p Position) counted(ctx context.Context, cl *kgo.Client, ranges Ranges, view View) (Position, error) {
	if p.kind != beforeEnd {
		return p, nil
	}
	return startsOfLast(ctx, cl, ranges, p.n, view)
}

var errNotCounted = errors.New("a position that counts records needs a client that reads them")

// locate resolves a position for which no record must be read.
func (p Position) locate(ctx context.Context, cl Sender, ranges Ranges) (map[string]map[int32]int64, error) {
	if p.doubtful {
		if err := p.Within(ranges); err != nil {
			return nil, err
		}
	}
	var byTime map[topicpartition.Name]found
	if p.kind == atTime {
		wanted := Selection{}
		for topic, partitions := range ranges {
			wanted[topic] = slices.Collect(maps.Keys(partitions))
		}
		byTime = lookUp(ctx, cl, wanted, p.n, HighWatermark)
	}
	offsets := map[string]map[int32]int64{}
	for topic, partitions := range ranges {
		offsets[topic] = map[int32]int64{}
		for partition, r := range partitions {
			at := r.End
			switch p.kind {
			case atEnd:
			case atBeginning:
				at = r.Start
			case atOffset:
				at = p.n
			case atEach:
				at = (*p.each)[topic][partition]
			case beforeEnd:
				return nil, errNotCounted
			case atTime:
				first := byTime[topicpartition.Of(topic, partition)]
				if first.err != nil {
					return nil, client.Failed(fmt.Sprintf("find the time in %s, partition %d", topic, partition), first.err, "")
				}
				if first.offset >= 0 {
					at = first.offset
				}
			}
			offsets[topic][partition] = min(max(at, r.Start), r.End)
		}
	}
	return offsets, nil
}
