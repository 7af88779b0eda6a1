package store

import (
	"context"
	"crypto/rand"
	"errors"
	"sync/atomic"
	"time"

	"sluice/broker/internal/registry/catalog"
	"sluice/internal/clock"
	"sluice/protocol/compress"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
)

const (
	// attemptHeader marks the first record of each write. By it, a writer that got no response finds out
	// from the log whether the write happened.
	attemptHeader = "sluice.write"
	// yield is the pause after a write that made another node's fail. Without it, a busy writer on the
	// partition's leader would always be first.
	yield = 20 * time.Millisecond
	// compressAbove is the number of records from which a write is compressed. It is always one batch,
	// to be atomic, and the deletion of a large subject must fit.
	compressAbove = 100
)

// A Plan returns the records that make a change to a catalog, or none if it needs none. It may run
// several times. The write is that of its last run.
type Plan func(*catalog.Catalog) ([]catalog.Record, error)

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

// Write makes a change. Its errors are *catalog.Error. Only after catalog.TimedOut is it unknown
// whether the change was made.
func (s *Store) Write(ctx context.Context, plan Plan) error {
	// Most requests repeat a registration or are refused. They need not wait for a turn.
	v, err := s.sync(ctx)
	if err != nil {
		return err
	}
	records, err := plan(v.catalog)
	if err != nil || len(records) == 0 {
		return err
	}
	select {
	case s.writing <- struct{}{}:
		defer func() { <-s.writing }()
	case <-ctx.Done():
		return unwritable(errors.New("other writes are waiting"))
	}
	if pause := s.resume - s.system.Elapsed(); pause > 0 {
		_ = clock.Sleep(ctx, s.system, pause) // the next step notices the end of ctx
	}
	if err := s.log.Prepare(ctx); err != nil {
		return unwritable(err)
	}
	w := &write{Store: s, plan: plan, planned: v.catalog, records: records, attempt: attempt{token: rand.Text()}}
	s.pending.Store(&w.attempt)
	defer s.pending.Store(nil)
	if err := w.run(ctx); err != nil {
		return err
	}
	select { // so that validation on this broker, which uses Cached, sees a deletion at once
	case <-s.join().done:
	case <-ctx.Done():
	}
	return nil
}

// A write is a change whose turn has come.
type write struct {
	*Store
	attempt
	plan    Plan
	planned *catalog.Catalog // what records were planned on
	records []catalog.Record
	doubted bool // an append has failed, but may have taken effect
}

// run appends until it succeeds. Repeating an append in doubt is safe, because at most one can take
// effect at one head. Once the head has moved, the log shows whether it did, and it no longer can.
func (w *write) run(ctx context.Context) error {
	for backoff := minBackoff; ; {
		v, err := w.sync(ctx)
		if w.landed.Load() {
			return nil
		}
		if err != nil {
			return w.giveUp(err)
		}
		if v.catalog != w.planned {
			w.planned = v.catalog
			w.records, err = w.plan(v.catalog)
		}
		if err != nil || len(w.records) == 0 {
			return err
		}
		err = w.append(ctx, v.head)
		if _, refused := errors.AsType[*catalog.Error](err); err == nil || refused && !w.doubted {
			return err
		}
		if !errors.Is(err, ErrConflict) {
			w.doubted = true
			backoff = min(2*backoff, maxBackoff)
		}
		if clock.Sleep(ctx, w.system, backoff) != nil {
			return w.giveUp(err)
		}
	}
}

func (w *write) append(ctx context.Context, head Head) error {
	if head.Topic == (uuid.UUID{}) { // a reset has deleted the topic again
		if err := w.log.Prepare(ctx); err != nil {
			return unwritable(err)
		}
		return ErrConflict
	}
	options := record.Unattributed()
	if len(w.records) > compressAbove {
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
		return unwritable(err)
	}
	contended, err := w.log.Append(ctx, head, batch)
	if contended {
		w.resume = w.system.Elapsed() + yield
	}
	return err
}

func (w *write) giveUp(cause error) error {
	if w.doubted {
		return catalog.Errorf(catalog.TimedOut, "The write to the topic %s timed out, and may still take effect: %v", Topic, cause)
	}
	return unwritable(cause)
}

func unwritable(cause error) error {
	if _, worded := errors.AsType[*catalog.Error](cause); worded {
		return cause
	}
	return catalog.Errorf(catalog.StoreFailed, "Cannot write to the topic %s: %v", Topic, cause)
}
