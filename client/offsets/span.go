package offsets

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
)

// View says which records a reader sees, and so where a partition ends and what a position counts.
type View uint8

const (
	// Decided sees committed records up to the high watermark, so its reader awaits open transactions.
	Decided View = iota
	// Committed sees committed records up to the first open transaction.
	Committed
	// Uncommitted also sees the records of aborted and open transactions.
	Uncommitted
)

func (v View) isolation() Isolation {
	if v == Committed {
		return LastStableOffset
	}
	return HighWatermark
}

// Span is the part of each partition from one position up to another.
type Span struct {
	From, To Position
	View     View
}

// Resolve returns the span's offsets in the selected partitions. A range is empty where To is not after
// From.
func (s Span) Resolve(ctx context.Context, cl *kgo.Client, selection Selection) (Ranges, error) {
	ranges, err := Select(ctx, cl, selection, s.View.isolation())
	if err != nil {
		return nil, err
	}
	for _, p := range []*Position{&s.From, &s.To} {
		*p, err = p.counted(ctx, cl, ranges, s.View)
		if err != nil {
			return nil, err
		}
		*p, err = p.timed(ctx, cl, ranges, s.View)
		if err != nil {
			return nil, err
		}
	}
	return s.narrow(ctx, cl, ranges)
}

// ResolveNow is Resolve for a caller that knows the partitions and their leaders. It waits for no
// election, and takes no position that counts records. It reads none, so a time also needs FirstAtTime.
func (s Span) ResolveNow(ctx context.Context, leaders Sender, topic string, partitions []int32) (map[int32]Range, error) {
	ranges, err := rangesOf(ctx, leaders, Selection{topic: partitions}, s.View.isolation())
	if err != nil {
		return nil, err
	}
	ranges, err = s.narrow(ctx, leaders, ranges)
	return ranges[topic], err
}

// narrow cuts the ranges of whole partitions down to the span.
func (s Span) narrow(ctx context.Context, cl Sender, ranges Ranges) (Ranges, error) {
	starts, err := s.From.locate(ctx, cl, ranges)
	if err != nil {
		return nil, err
	}
	ends, err := s.To.locate(ctx, cl, ranges)
	if err != nil {
		return nil, err
	}
	for topic, partitions := range ranges {
		for p := range partitions {
			start := starts[topic][p]
			partitions[p] = Range{start, max(start, ends[topic][p])}
		}
	}
	return ranges, nil
}
