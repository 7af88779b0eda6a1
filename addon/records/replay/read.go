package replay

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client"
	"sluice/internal/clock"
	"sluice/protocol/logread"
)

const (
	fetchBytes = 1 << 20
	fetchWait  = 250 * time.Millisecond
)

// ErrOpenTransaction means that the rest of a range may still be committed or aborted.
var ErrOpenTransaction = errors.New("a transaction there is still open")

var errNoRecords = errors.New("the leader returns no records")

// A chunk is the committed records of a range from its last chunk up to an offset, or else a wait or a
// failure.
type chunk struct {
	index   int // of the range
	records []*kgo.Record
	next    int64
	deleted int64 // offsets before next that the source no longer has
	// waiting says why next has not advanced. A later fetch may do better.
	waiting error
	err     error
}

// readAhead yields the chunks of the ranges, and fetches each while the caller works on the last. It
// stops silently when ctx ends.
func readAhead(ctx context.Context, source *client.Leaders, ranges []Range) iter.Seq[chunk] {
	return func(yield func(chunk) bool) {
		var reading sync.WaitGroup
		defer reading.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		chunks, unread := make(chan chunk), slices.Clone(ranges)
		reading.Go(func() {
			defer close(chunks)
			read(ctx, source, unread, func(ch chunk) bool {
				select {
				case chunks <- ch:
					return ch.err == nil
				case <-ctx.Done():
					return false
				}
			})
		})
		for ch := range chunks {
			if ctx.Err() != nil || !yield(ch) {
				return
			}
		}
	}
}

// readAll visits the records that the source still has in the ranges.
func readAll(ctx context.Context, source *client.Leaders, ranges []Range, visit func(*kgo.Record)) error {
	for ch := range readAhead(ctx, source, ranges) {
		if ch.err != nil {
			return ch.err
		}
		for _, r := range ch.records {
			visit(r)
		}
	}
	return context.Cause(ctx)
}

// read takes the partitions in turn, so that none falls far behind its retention, and one with an open
// transaction holds up no other.
func read(ctx context.Context, source *client.Leaders, unread []Range, yield func(chunk) bool) {
	progressAt := time.Now()
	for {
		var waiting error
		progressed := false
		for i := range unread {
			r := &unread[i]
			if r.Next >= r.End {
				continue
			}
			ch, err := fetch(ctx, source, *r)
			attempt := fmt.Sprintf("read offset %d of %s-%d", r.Next, source.Name, r.Partition)
			if ch.waiting != nil {
				waiting = client.Failed(attempt, ch.waiting, "")
				continue
			}
			ch.index = i
			ch.err = client.Failed(attempt, err, "")
			if !yield(ch) {
				return
			}
			r.Next = ch.next
			progressed = true
		}
		switch {
		case progressed:
			progressAt = time.Now()
		case waiting == nil:
			return
		case !yield(chunk{waiting: waiting}):
			return
		case time.Since(progressAt) > source.Patience || clock.Sleep(ctx, clock.System(), fetchWait) != nil:
			yield(chunk{err: waiting})
			return
		}
	}
}

// fetch waits for nothing, so that the other partitions go on.
func fetch(ctx context.Context, source *client.Leaders, r Range) (chunk, error) {
	c, err := source.ReadNext(ctx, logread.Fetch{Partition: r.Partition, Offset: r.Next, MaxBytes: fetchBytes, Committed: true, Wait: fetchWait})
	next := min(c.Next, r.End)
	switch {
	case errors.Is(err, logread.ErrOffloaded):
		return chunk{waiting: err}, nil
	case err != nil:
		return chunk{}, err
	case c.Outcome == client.Deleted:
		return chunk{next: next, deleted: next - r.Next}, nil
	case c.Outcome == client.OpenTransaction:
		return chunk{waiting: ErrOpenTransaction}, nil
	case c.Outcome == client.End: // a copy must not take that for the end of its range
		return chunk{waiting: errNoRecords}, nil
	}
	records := c.Records
	for len(records) > 0 && records[len(records)-1].Offset >= r.End {
		records = records[:len(records)-1]
	}
	return chunk{records: records, next: next}, nil
}
