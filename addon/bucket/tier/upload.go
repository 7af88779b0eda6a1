package tier

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/layout"
	"sluice/addon/bucket/tier/policy"
	"sluice/internal/clock"
	"sluice/internal/progress"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
	"sluice/storage/partlog"
)

var errUnlisted = errors.New(catalog.Topic + " has lost the announcement of the upload")

// An unfinishedUpload has failed after its manifest was sent. Its segment must stay, so the next attempt
// finishes it. A new segment for each attempt would fill a store that keeps refusing manifests.
type unfinishedUpload struct {
	manifest *layout.Manifest
	err      error // of the last attempt
	// resumeAt is when no request of that attempt can arrive any more, on Options.Clock. A late one would
	// replace the verified manifest, or bring it back after the segment's deletion.
	resumeAt time.Duration
}

// upload is the task that copies a partition's next segment.
func (s *Service) upload(p *tracked) (progress bool, err error) {
	copied, err := s.copyNext(p)
	s.changed.Store(true) // again, because the term may have been renewed during the upload
	p.mu.Lock()
	defer p.mu.Unlock()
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
//  2. Finish the last upload, if it has the next records.
//  3. Otherwise verify the local batches, and put them in a new segment.
func (s *Service) copyNext(p *tracked) (*catalog.Segment, error) {
	if err := s.CheckOwner(s.ctx); err != nil {
		return nil, err
	}
	v := s.observe(p)
	if !v.leads || v.paused != nil || v.Next() != policy.Upload {
		return nil, nil
	}
	hasNext := func(c *catalog.Segment) bool {
		return c.StartOffset <= v.CopiedEnd && v.CopiedEnd < c.EndOffset && v.ValidTo(c) == c.EndOffset
	}
	if resumed, err := s.resume(s.ctx, p, hasNext); resumed != nil || err != nil {
		return resumed, err
	}
	if wait := s.pacer.Reserve(v.Parts[0].Bytes, s.o.Config().CopyBytesPerSecond, s.o.Clock.Elapsed()); wait >= time.Millisecond {
		_ = clock.Sleep(s.ctx, s.o.Clock, wait) // prepare sees the cancellation
	}
	export, u, err := s.prepare(&v)
	if err != nil {
		v.replica.ReadFailed(err)
		return nil, err
	}
	timeout := time.Duration(v.UploadTimeoutMs(&u.Segment)) * time.Millisecond
	inTime, cancel := context.WithTimeout(s.ctx, timeout)
	defer cancel()
	transfer, endTransfer := progress.WithTimeout(s.ctx, timeout)
	defer endTransfer()
	manifest, err := s.putData(transfer, p, u, export.Check)
	if err != nil {
		return nil, err
	}
	if inTime.Err() != nil {
		return s.finishLate(p, manifest)
	}
	if err := s.finish(inTime, p, manifest); err != nil {
		return nil, err
	}
	return &u.Segment, nil
}

// finishLate finishes an upload that has outlasted policy.Moment.UploadTimeoutMs. If it was abandoned
// meanwhile, it may have been erased, and a manifest would bring its records back.
func (s *Service) finishLate(p *tracked, manifest *layout.Manifest) (*catalog.Segment, error) {
	p.unfinished.Store(&unfinishedUpload{manifest: manifest, err: context.DeadlineExceeded})
	isWanted := func(c *catalog.Segment) bool {
		listed := s.Remote(p.key).Find(c)
		return listed != nil && !listed.Abandoned
	}
	if finished, err := s.resume(s.ctx, p, isWanted); finished != nil || err != nil {
		return finished, err
	}
	p.unfinished.Store(nil)
	s.abandon(manifest.Segment)
	s.discard(manifest.Segment)
	return nil, partlog.ErrChanged
}

// putData begins a new segment, for finish. checkSource fails if the source no longer has the records that
// were read.
//
//  1. Announce the segment, so that its objects are never unknown.
//  2. Write the batches and the indexes. After a failure up to here, nobody can finish the segment.
func (s *Service) putData(ctx context.Context, p *tracked, u *layout.Upload, checkSource func() error) (*layout.Manifest, error) {
	if err := s.replay.append(ctx, p.key, u.Segment.Announcement()); err != nil {
		s.abandon(&u.Segment) // the announcement may have been committed
		return nil, err
	}
	manifest, err := u.PutData(ctx, s.o.Store)
	if err := errors.Join(err, checkSource()); err != nil {
		s.abandon(&u.Segment)
		s.discard(&u.Segment)
		return nil, err
	}
	return manifest, nil
}

// finish completes a segment whose other objects are in the store.
//
//  1. Write the manifest. From here on a restore may rely on the segment, even after an error, so it
//     stays as long as its records.
//  2. Mark the segment as copied. From here on replicas may offload those records.
func (s *Service) finish(ctx context.Context, p *tracked, manifest *layout.Manifest) error {
	segment := manifest.Segment
	var pause time.Duration
	err := manifest.Put(ctx, s.o.Store)
	if errors.Is(err, context.DeadlineExceeded) {
		pause = s.timeout()
	}
	if err == nil {
		err = s.mark(s.ctx, []*catalog.Segment{segment}, catalog.Copied)
	}
	if err != nil {
		p.unfinished.Store(&unfinishedUpload{manifest: manifest, err: err, resumeAt: s.o.Clock.Elapsed() + pause})
		return err
	}
	p.unfinished.Store(nil)
	switch listed := s.Remote(p.key).Find(segment); {
	case listed == nil:
		return errUnlisted
	case listed.Abandoned: // its records have been deleted meanwhile
		return partlog.ErrChanged
	}
	p.setFound(segment, true)
	return nil
}

// resume finishes the partition's unfinished upload, and returns its segment. It returns neither a segment
// nor an error if the caller must put a new one.
func (s *Service) resume(ctx context.Context, p *tracked, wanted func(*catalog.Segment) bool) (*catalog.Segment, error) {
	u := p.unfinished.Load()
	if u == nil || !wanted(u.manifest.Segment) {
		return nil, nil
	}
	if s.o.Clock.Elapsed() < u.resumeAt {
		return nil, u.err
	}
	// The timeout includes the reading of the catalog, so that the manifest cannot arrive after the erasure
	// of a segment that is abandoned meanwhile (policy.Moment.Erasable).
	ctx, cancel := s.withTimeout(ctx)
	defer cancel()
	remote, err := s.currentRemote(ctx, p.key)
	if err != nil {
		return nil, err
	}
	switch listed := remote.Find(u.manifest.Segment); {
	case listed == nil || listed.State == catalog.Deleting:
		return nil, nil
	case listed.State == catalog.Copied: // by a restore, or by a mark that has arrived late
		p.unfinished.Store(nil)
		return listed, nil
	}
	// A manifest without its other objects would look like a lost segment to each survey.
	if stored, err := s.hasData(ctx, u.manifest.Segment); !stored {
		return nil, err
	}
	if err := s.finish(ctx, p, u.manifest); err != nil {
		return nil, err
	}
	return u.manifest.Segment, nil
}

// hasData reports whether the store has a segment's batches and indexes.
func (s *Service) hasData(ctx context.Context, c *catalog.Segment) (bool, error) {
	for _, suffix := range []string{layout.LogSuffix, layout.IndexesSuffix} {
		r, err := s.o.Store.Get(ctx, layout.ObjectKey(c, suffix), 0, 1)
		if layout.IsLoss(err) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
		_ = r.Close() // nothing was read
	}
	return true, nil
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
		Aborted: export.Aborted, History: export.Epochs, Producers: export.Producers,
	})
	if changed := export.Check(); changed != nil {
		return nil, nil, changed
	}
	if err != nil {
		return nil, nil, err
	}
	return export, u, s.identify(&u.Segment, topicpartition.Key{TopicID: t.TopicID(), Index: t.Index()}, t.Topic())
}

// identify sets the fields of a new segment that do not follow from its batches.
func (s *Service) identify(c *catalog.Segment, k topicpartition.Key, topic string) (err error) {
	c.Key = k
	c.Topic = topic
	c.BrokerID = int32(s.o.NodeID)
	c.StartedMs = s.o.Clock.NowMs()
	c.MetadataOffset = s.o.Image().Offset() // the latest: the replica may be ahead of the view's
	c.ID, err = uuid.New(s.o.Random)
	return err
}

// abandon gives up an upload whose manifest was never sent. After a failure, the catalog lists the segment as
// long as its records.
func (s *Service) abandon(segment *catalog.Segment) {
	_ = s.mark(s.ctx, []*catalog.Segment{segment}, catalog.Deleting)
}

// discard deletes the objects of an abandoned upload at once, to free a full store. After a failure, the
// deletion task does it.
func (s *Service) discard(segment *catalog.Segment) {
	ctx, cancel := s.withTimeout(s.ctx)
	defer cancel()
	_ = layout.Delete(ctx, s.o.Store, segment)
}
