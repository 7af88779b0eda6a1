package topiclog

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"sync/atomic"
	"time"

	"sluice/internal/clock"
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

	// A write takes no further change once it has this size, or has been planned for this long. A slow plan
	// would otherwise use up the time of the changes before it.
	maxSharedBytes    = 256 << 10
	maxSharedPlanning = 100 * time.Millisecond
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

// commit makes changes in one append, or the first of them. It returns the others.
func (d *driver[T]) commit(changes []*change[T]) (rest []*change[T]) {
	ctx, cancel := whileAnyWaits(changes)
	defer cancel()
	if pause := d.resume - d.system.Elapsed(); pause > 0 {
		_ = clock.Sleep(ctx, d.system, pause) // the next step notices the end of ctx
	}
	w := &write[T]{driver: d, changes: changes, included: len(changes), token: rand.Text()}
	err := w.prepareAndRun(ctx)
	if errors.As(err, new(Refusal)) && w.doubts == 0 && w.included > 1 { // together they may be too large
		for i := range w.included {
			d.commit(changes[i : i+1])
		}
		return changes[w.included:]
	}
	for _, c := range changes[:w.included] {
		c.done <- cmp.Or(err, c.err) // a plan's refusal may rest on records that were not written
	}
	return changes[w.included:]
}

// A write is the changes whose turn has come.
type write[T any] struct {
	*driver[T]
	attempt
	changes  []*change[T]
	included int // how many of them records covers
	planned  *T  // what records were planned on
	records  []Record
	doubts   int // the appends that have failed, but may have taken effect
}

func (w *write[T]) prepareAndRun(ctx context.Context) error {
	if err := w.log.Prepare(ctx); err != nil {
		return w.failure(Unwritable, err)
	}
	w.pending.Store(&w.attempt)
	defer w.pending.Store(nil)
	if err := w.run(ctx); err != nil {
		return err
	}
	select { // so that Cached has the change at once
	case <-w.join().done:
	case <-ctx.Done():
	}
	return nil
}

// plan plans each change on the state that those before it lead to.
func (w *write[T]) plan(state *T) {
	w.planned, w.records, w.included = state, nil, 0
	size, began := 0, w.system.Elapsed()
	var unapplied []Record
	for _, c := range w.changes {
		if w.included > 0 && (size > maxSharedBytes || w.system.Elapsed()-began > maxSharedPlanning) {
			return
		}
		state = w.after(state, unapplied)
		c.planOn(state)
		unapplied = c.records
		w.records = append(w.records, c.records...)
		w.included++
		for _, r := range c.records {
			size += len(r.Key) + len(r.Value)
		}
	}
}

func (w *write[T]) after(state *T, records []Record) *T {
	if len(records) == 0 {
		return state
	}
	editor, nowMs := w.draft(state), w.nowMs()
	for _, r := range records {
		_ = editor.Apply(record.Record{TimestampMs: nowMs, Key: r.Key, Value: r.Value}) // a round skips it too, and warns
	}
	return editor.Done()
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
			w.plan(v.state)
		}
		if len(w.records) == 0 {
			return nil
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
