package store

import (
	"context"
	"errors"
	"fmt"

	"go.uber.org/zap"

	"sluice/broker/internal/registry/catalog"
	"sluice/protocol/record"
)

// maxSkipWarnings limits the log lines of one round about records that are not the registry's.
const maxSkipWarnings = 10

// errGap means that compaction has removed records that this node had not read. They may have been
// tombstones, so the node cannot tell what its catalog should have lost.
var errGap = errors.New("compaction has removed unread records")

// catchUp publishes a view of the log's current head.
func (s *Store) catchUp(ctx context.Context) error {
	checked := s.system.Elapsed()
	head, err := s.log.Head(ctx)
	if err != nil {
		return err
	}
	empty := &view{catalog: new(catalog.Catalog), head: Head{Topic: head.Topic}, lastEpoch: record.NoLeaderEpoch}
	from := s.current.Load()
	if from == nil || from.head.Topic != head.Topic || from.head.End > head.End {
		from = empty
	}
	next, err := s.follow(ctx, from, head)
	if from != empty && (errors.Is(err, errGap) || errors.Is(err, ErrDiverged)) {
		s.logger.Info("reading the schemas again from the start", zap.NamedError("reason", err))
		next, err = s.follow(ctx, empty, head)
	}
	if err != nil {
		return err
	}
	next.checked = checked
	s.current.Store(next)
	return nil
}

// follow returns the view that continues from an older one to at least head.End.
func (s *Store) follow(ctx context.Context, from *view, head Head) (*view, error) {
	if from.head == head || head.End == 0 {
		return &view{catalog: from.catalog, head: head, lastEpoch: from.lastEpoch}, nil
	}
	editor, skipped := from.catalog.Edit(), 0
	r := replay{next: from.head.End, lastEpoch: from.lastEpoch, gapless: from.head.End > 0, apply: func(rec record.Record) {
		s.pending.Load().observe(rec.Headers)
		err := editor.Apply(catalog.Record{Key: rec.Key, Value: rec.Value}, rec.TimestampMs)
		if err != nil && skipped < maxSkipWarnings {
			skipped++
			s.logger.Warn("skipped a record of the schemas topic", zap.Int64("offset", rec.Offset), zap.Error(err))
		}
	}}
	if err := r.readTo(ctx, s.log, head); err != nil {
		return nil, err
	}
	head.End = r.next
	return &view{catalog: editor.Done(), head: head, lastEpoch: r.lastEpoch}, nil
}

// A replay passes the records of a range of the log to apply.
type replay struct {
	apply     func(record.Record)
	next      int64              // the offset after everything applied
	lastEpoch record.LeaderEpoch // of the last batch applied
	gapless   bool               // it continues a catalog, so a missing offset is errGap
}

// readTo reads to at least head.End. It asks once even at that end, because a new leader's log may have
// other records there.
func (r *replay) readTo(ctx context.Context, log Log, head Head) error {
	for asked := false; !asked || r.next < head.End; asked = true {
		before := r.next
		batches, err := log.Read(ctx, head, r.next, r.lastEpoch)
		if err == nil {
			err = r.batches(batches)
		}
		if err == nil && r.next == before { // compaction has left nothing before the end
			err = r.skipTo(head.End)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *replay) batches(data []byte) error {
	for first := true; len(data) > 0; first = false {
		batch, rest, err := record.Split(data)
		if corrupt, ok := errors.AsType[*record.Corrupt](err); ok && corrupt.Incomplete && !first {
			return nil // the next read returns it whole
		}
		if err == nil && !batch.ValidCRC() {
			err = errors.New("the checksum does not match")
		}
		if err == nil {
			err = r.batch(batch)
		}
		if err != nil {
			return fmt.Errorf("the batch at offset %d: %w", r.next, err)
		}
		data = rest
	}
	return nil
}

func (r *replay) batch(b record.Batch) error {
	for rec, err := range b.Records(catalog.MaxBytes) {
		if err != nil {
			return err
		}
		if rec.Offset < r.next {
			continue
		}
		if err := r.skipTo(rec.Offset); err != nil {
			return err
		}
		if !b.IsControl() {
			r.apply(rec)
		}
		r.next = rec.Offset + 1
	}
	r.lastEpoch = b.LeaderEpoch()
	return r.skipTo(b.NextOffset())
}

func (r *replay) skipTo(offset int64) error {
	if offset > r.next && r.gapless {
		return errGap
	}
	r.next = max(r.next, offset)
	return nil
}
