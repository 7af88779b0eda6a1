package tier

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"sluice/internal/addon/bucket/catalog"
	"sluice/internal/addon/bucket/layout"
	"sluice/internal/addon/bucket/tier/policy"
	"sluice/internal/base/clock"
	"sluice/protocol/uuid"
	"sluice/storage/partlog"
)

var errAbandoned = errors.New("another broker has abandoned the upload")

// upload is the task that copies a partition's next segment.
func (s *Service) upload(p *tracked) (progress bool, err error) {
	copied, err := s.copyNext(p)
	s.changed.Store(true) // again, because the term may have been renewed during the upload
	p.mu.Lock()
	defer p.mu.Unlock()
	p.uploading = uuid.Zero
	if copied == nil {
		return false, err
	}
	p.dueSinceMs = 0
	s.counts.uploads.Add(1)
	s.counts.uploadedBytes.Add(int64(copied.Bytes))
	s.o.Log.Info("uploaded segment", zap.String("topic", copied.Topic), zap.Int32("partition", copied.Index),
		zap.Int64("start_offset", copied.StartOffset), zap.Int64("end_offset", copied.EndOffset), zap.Int32("bytes", copied.Bytes))
	return true, nil
}

// copyNext returns the segment that it has copied, if any.
//
//  1. Check the owner. That also keeps a store that is down from filling the metadata with attempts.
//  2. Verify the local batches.
//  3. Announce the segment, so that its objects are never unknown.
//  4. Write the objects and read them back.
//  5. Mark the segment as copied. From here on replicas may delete their records.
func (s *Service) copyNext(p *tracked) (*catalog.Segment, error) {
	if err := s.CheckOwner(s.ctx); err != nil {
		return nil, err
	}
	v := s.observe(p)
	if !v.leads || v.paused != nil || v.Next() != policy.Upload {
		return nil, nil
	}
	if wait := s.pacer.Reserve(v.Parts[0].Bytes, s.o.Config().CopyBytesPerSecond, s.o.Clock.Elapsed()); wait >= time.Millisecond {
		_ = clock.Sleep(s.ctx, s.o.Clock, wait) // prepare sees the cancellation
	}
	export, u, err := s.prepare(&v)
	if err != nil {
		v.replica.ReadFailed(err)
		return nil, err
	}
	segment := &u.Segment
	p.mu.Lock()
	p.uploading = segment.ID
	p.mu.Unlock()
	ctx, cancel := context.WithTimeout(s.ctx, time.Duration(v.UploadTimeoutMs(segment))*time.Millisecond)
	defer cancel()
	if err := s.journal.append(ctx, p.key, segment.Announcement()); err != nil {
		return nil, err
	}
	if err := errors.Join(u.Put(ctx, s.o.Store), export.Check()); err != nil {
		s.discard(segment)
		return nil, err
	}
	// After a failure here the record may still arrive, so the objects must stay until a review decides.
	if err := s.journal.append(s.ctx, p.key, segment.Transition(catalog.Copied, int32(s.o.NodeID), s.o.Clock.NowMs())); err != nil {
		return nil, err
	}
	remote, _ := s.journal.lookup(p.key)
	switch now := remote.Find(segment); {
	case now == nil:
		return nil, errAbandoned
	case now.Abandoned:
		s.discard(segment)
		return nil, errAbandoned
	}
	p.setFound(segment, true)
	return segment, nil
}

// prepare verifies the next range of the log, and describes it as a new segment.
func (s *Service) prepare(v *situation) (*partlog.Export, *layout.Upload, error) {
	t := v.replica
	export, err := t.Log.Export(v.CopiedEnd)
	if err != nil {
		return nil, nil, err
	}
	if export.EndOffset > t.LastStableOffset() || !t.Leads() {
		return nil, nil, partlog.ErrChanged
	}
	u, err := layout.Prepare(s.ctx, layout.Source{
		Batches: export.Batches, Bytes: export.Batches.Size(), StartOffset: export.FirstOffset, EndOffset: export.EndOffset,
		Aborted: export.Aborted, State: layout.State{History: export.Epochs, Producers: export.Producers},
	})
	if changed := export.Check(); changed != nil {
		return nil, nil, changed
	}
	if err != nil {
		return nil, nil, err
	}
	return export, u, s.identify(&u.Segment, catalog.Key{TopicID: t.TopicID(), Index: t.Index()}, t.Topic())
}

// identify sets the fields of a new segment that do not follow from its batches.
func (s *Service) identify(c *catalog.Segment, k catalog.Key, topic string) (err error) {
	c.Key = k
	c.Topic = topic
	c.BrokerID = int32(s.o.NodeID)
	c.StartedMs = s.o.Clock.NowMs()
	c.MetadataOffset = s.o.Image().Offset() // the latest: the replica may be ahead of the view's
	c.ID, err = uuid.New(s.o.Random)
	return err
}

// discard deletes the objects of an upload that will never be marked as copied, to free a full store at
// once. If that fails, the deletion of the abandoned segment does it later.
func (s *Service) discard(segment *catalog.Segment) {
	ctx, cancel := s.withTimeout(s.ctx)
	defer cancel()
	_ = layout.Delete(ctx, s.o.Store, segment)
}
