// Package scan pages through the records of several partitions, newest or oldest first.
//
// A scan keeps no state between pages: each page returns the offset ranges that are left. Within a
// partition the order is by offset; partitions are merged by timestamp.
package scan

import (
	"context"
	"math"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Range is the offsets of a partition from Start up to, but excluding, End.
type Range struct {
	Partition int32 `json:"partition"`
	Start     int64 `json:"start,string"`
	End       int64 `json:"end,string"`
}

// Fetch returns some records from the start of a range, and the offset at which to continue. It may
// return records beyond the range. If next is r.Start, nothing more can be read.
type Fetch func(ctx context.Context, r Range) (records []*kgo.Record, next int64, err error)

// Each visits the records of a range in offset order. While it visits those of one fetch, another
// goroutine makes the next, so f must not share state with visit.
func (f Fetch) Each(ctx context.Context, r Range, visit func(*kgo.Record) error) error {
	if r.Start >= r.End {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	var fetching sync.WaitGroup
	defer fetching.Wait()
	defer cancel()
	records, next, err := f(ctx, r)
	for err == nil && next > r.Start {
		current := records
		r.Start = next
		if r.Start < r.End {
			fetching.Go(func() { records, next, err = f(ctx, r) })
		}
		for _, record := range current {
			if record.Offset >= r.End {
				break
			}
			if err := visit(record); err != nil {
				return err
			}
		}
		fetching.Wait()
	}
	return err
}

// Scan describes the pages to read.
type Scan[T any] struct {
	Fetch       Fetch
	NewestFirst bool
	Limit       int // results per page
	Match       func(*kgo.Record) bool
	// Convert must copy what it keeps, so that a result does not pin a whole fetch response.
	Convert func(*kgo.Record) T
	// Expired ends a page early. Every page makes progress nevertheless.
	Expired func() bool
}

// A partition is read in chunks, because Fetch only reads forwards. Chunks grow while they are
// cheap, so that a search speeds up and a first page stays fast.
const (
	minChunkOffsets = 4
	maxChunkOffsets = 1 << 16
	cheapChunkBytes = 16 << 20
	maxGrowth       = 8
)

// Page returns the next results, and what is left of each range.
func (s Scan[T]) Page(ctx context.Context, ranges []Range) (results []T, left []Range, err error) {
	readers := make([]*reader[T], len(ranges))
	for i, r := range ranges {
		readers[i] = &reader[T]{Scan: s, unread: r, chunk: int64(max(minChunkOffsets, s.Limit/len(ranges)+1))}
		if err := readers[i].fill(ctx); err != nil {
			return nil, nil, err
		}
	}
	for len(results) < s.Limit {
		r := earliest(readers)
		if r == nil || len(r.matches) == 0 && s.Expired() {
			break
		}
		if len(r.matches) > 0 {
			results = append(results, r.matches[0].result)
			r.matches = r.matches[1:]
		} else if err := r.fill(ctx); err != nil {
			return nil, nil, err
		}
	}
	for _, r := range readers {
		left = append(left, r.left())
	}
	return results, left, nil
}

// earliest returns the reader whose turn it is, or nil if all are exhausted.
func earliest[T any](readers []*reader[T]) (first *reader[T]) {
	for _, r := range readers {
		if (len(r.matches) > 0 || r.unread.Start < r.unread.End) && (first == nil || r.rank() < first.rank()) {
			first = r
		}
	}
	return first
}

// reader reads ahead in one partition.
type reader[T any] struct {
	Scan[T]
	unread   Range
	chunk    int64      // offsets to read next
	matches  []match[T] // in result order
	frontier int64      // highest rank in the last chunk
}

type match[T any] struct {
	offset int64
	rank   int64 // the timestamp, negated for newest first
	result T
}

func (r *reader[T]) rank() int64 {
	if len(r.matches) > 0 {
		return r.matches[0].rank
	}
	return r.frontier
}

// fill reads the next chunk. It keeps one match more than a page can take, so that left never
// skips a match that was dropped.
func (r *reader[T]) fill(ctx context.Context) error {
	chunk, sign := r.unread, int64(1)
	n := min(r.chunk, chunk.End-chunk.Start)
	if r.NewestFirst {
		sign = -1
		chunk.Start = chunk.End - n
		r.unread.End = chunk.Start
	} else {
		chunk.End = chunk.Start + n
		r.unread.Start = chunk.End
	}
	size := 0
	r.frontier = math.MinInt64
	err := r.Fetch.Each(ctx, chunk, func(record *kgo.Record) error {
		rank := sign * record.Timestamp.UnixMilli()
		r.frontier = max(r.frontier, rank)
		size += len(record.Key) + len(record.Value)
		if full := len(r.matches) > r.Limit; (r.NewestFirst || !full) && r.Match(record) {
			if full {
				r.matches = r.matches[1:]
			}
			r.matches = append(r.matches, match[T]{record.Offset, rank, r.Convert(record)})
		}
		return nil
	})
	if r.NewestFirst {
		slices.Reverse(r.matches)
	}
	growth := max(1, min(maxGrowth, cheapChunkBytes/(size+1)))
	r.chunk = min(int64(growth)*r.chunk, maxChunkOffsets)
	return err
}

// left returns the unread range, extended to the matches that were not returned.
func (r *reader[T]) left() Range {
	left := r.unread
	switch {
	case len(r.matches) == 0:
	case r.NewestFirst:
		left.End = r.matches[0].offset + 1
	default:
		left.Start = r.matches[0].offset
	}
	return left
}
