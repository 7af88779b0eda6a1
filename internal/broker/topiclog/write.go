package topiclog

import (
	"context"
	"crypto/rand"
	"errors"
	"sync/atomic"
	"time"

	"sluice/internal/base/clock"
	"sluice/protocol/compress"
	"sluice/protocol/record"
)

const (
	// attemptHeader marks the first record of each write. By it, a writer that got no response finds out
	// from the log whether the write happened.
	attemptHeader = "sluice.write"
	// yield is the pause after a write that made another node's fail. Without it, a busy writer on the
	// partition's leader would always be first.
	yield = 20 * time.Millisecond
	// compressAbove is the number of records from which a write is compressed. It is always one batch,
	// to be atomic, and one with many tombstones must fit.
	compressAbove = 100
	// maxPlainBytes is the size from which a Table's value is compressed, to stay below max.message.bytes. A
	// mirror's entry for a topic with thousands of partitions is that large.
	maxPlainBytes = 900_000
)

// A Plan returns the records that make a change to a state, or none if it needs none. It may run
// several times. The write is that of its last run.
type Plan[T any] func(*T) ([]Record, error)

// An attempt identifies one write across its retries.
type attempt struct {
	token  string
	landed atomic.Bool // a round has read the token from the log
}

func (a *attempt) observe(headers []record.Header) {
	if a != nil && len(headers) == 1 && headers[0].Key == attemptHeader && string(headers[0].Value) == a.token {
		a.landed.Store(true)
	}
}

func (d *driver[T]) Write(ctx context.Context, plan Plan[T]) error {
	// Many changes have been made before, or are refused. They need not wait for a turn.
	v, err := d.sync(ctx)
	if err != nil {
		return err
	}
	records, err := plan(v.state)
	if err != nil || len(records) == 0 {
		return err
	}
	select {
	case d.writing <- struct{}{}:
		defer func() { <-d.writing }()
	case <-ctx.Done():
		return d.failure(Unwritable, errors.New("other writes are waiting"))
	}
	if pause := d.resume - d.system.Elapsed(); pause > 0 {
		_ = clock.Sleep(ctx, d.system, pause) // the next step notices the end of ctx
	}
	if err := d.log.Prepare(ctx); err != nil {
		return d.failure(Unwritable, err)
	}
	w := &write[T]{driver: d, plan: plan, planned: v.state, records: records, attempt: attempt{token: rand.Text()}}
	d.pending.Store(&w.attempt)
	defer d.pending.Store(nil)
	if err := w.run(ctx); err != nil {
		return err
	}
	select { // so that Cached has the change at once
	case <-d.join().done:
	case <-ctx.Done():
	}
	return nil
}

// A write is a change whose turn has come.
type write[T any] struct {
	*driver[T]
	attempt
	plan    Plan[T]
	planned *T // what records were planned on
	records []Record
	doubts  int // the appends that have failed, but may have taken effect
}

// run appends until it succeeds. Repeating an append in doubt is safe, because at most one can take
// effect at one head. Once the head has moved, the log shows whether it did, and it no longer can.
func (w *write[T]) run(ctx context.Context) error {
	for {
		v, err := w.sync(ctx)
		if w.landed.Load() {
			return nil
		}
		if err != nil {
			return w.giveUp(errors.Unwrap(err))
		}
		if v.state != w.planned {
			w.planned = v.state
			w.records, err = w.plan(v.state)
		}
		if err != nil || len(w.records) == 0 {
			return err
		}
		err = w.append(ctx, v.head)
		switch {
		case err == nil:
			return nil
		case errors.As(err, new(Refusal)) && w.doubts == 0:
			return w.giveUp(err)
		case !errors.Is(err, ErrConflict):
			w.doubts++
		}
		// Conflicts do not lengthen the pause, or the writer that has lost most often would lose again.
		if clock.Sleep(ctx, w.system, backoff.Pause(1+w.doubts)) != nil {
			return w.giveUp(err)
		}
	}
}

func (w *write[T]) append(ctx context.Context, head Head) error {
	if head.Topic.IsZero() { // a reset has deleted the topic again
		if err := w.log.Prepare(ctx); err != nil {
			return Refusal{err}
		}
		return ErrConflict
	}
	options := record.Unattributed()
	large := w.compressesLarge && len(w.records[0].Value) > maxPlainBytes
	if large || len(w.records) > compressAbove {
		options.Codec = compress.Gzip
	}
	builder, nowMs := record.NewBuilder(options), w.nowMs()
	headers := []record.Header{{Key: attemptHeader, Value: []byte(w.token)}}
	for _, r := range w.records {
		builder.Add(record.Record{TimestampMs: nowMs, Key: r.Key, Value: r.Value, Headers: headers})
		headers = nil
	}
	batch, err := builder.Build()
	if err != nil {
		return Refusal{err}
	}
	contended, err := w.log.Append(ctx, head, batch)
	if contended {
		w.resume = w.system.Elapsed() + yield
	}
	return err
}

func (w *write[T]) giveUp(cause error) error {
	if w.doubts > 0 {
		return w.failure(InDoubt, cause)
	}
	return w.failure(Unwritable, cause)
}
