package tier

import (
	"context"
	"slices"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/layout"
	"sluice/protocol/logrecord"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
	"sluice/replication/replica"
)

// adoptedPerBatch keeps a batch of the metadata topic far below max.message.bytes.
const adoptedPerBatch = 200

// Adopt records segments of one partition as finished copies, if the catalog lacks them or shows them as
// unfinished. It is for a restore, which has found them complete in the store. The partition must be in
// this broker's metadata, or the copies would be deleted as orphans. Retry it after an error.
func (s *Service) Adopt(ctx context.Context, segments []*catalog.Segment) error {
	return s.adopt(ctx, segments, catalog.Copied)
}

// AdoptRetired is Adopt for segments whose Retire the catalog has lost. Their deletion begins at once.
func (s *Service) AdoptRetired(ctx context.Context, segments []*catalog.Segment) error {
	return s.adopt(ctx, segments, catalog.Copied, catalog.Deleting)
}

func (s *Service) adopt(ctx context.Context, segments []*catalog.Segment, states ...catalog.State) error {
	if len(segments) == 0 {
		return nil
	}
	key := segments[0].Key
	image := s.o.Image()
	remote, err := s.currentRemote(ctx, key)
	if err != nil {
		return err
	}
	unsettled := slices.DeleteFunc(slices.Clone(segments), remote.Settled)
	for part := range slices.Chunk(unsettled, adoptedPerBatch) {
		// A segment's records share a batch, so that no reader sees it as an unfinished upload.
		var records []logrecord.RemoteRecord
		for _, c := range part {
			adopted := *c
			adopted.MetadataOffset = image.Offset()
			records = append(records, adopted.Announcement())
			for _, state := range states {
				records = append(records, adopted.Transition(state, int32(s.o.NodeID), s.o.Clock.NowMs()))
			}
		}
		if err := s.replay.append(ctx, key, records...); err != nil {
			return err
		}
	}
	return nil
}

// currentRemote is Remote after reading the partition's part of the catalog to its end.
func (s *Service) currentRemote(ctx context.Context, k topicpartition.Key) (*catalog.Partition, error) {
	r, err := s.replay.routeOf(s.o.Image(), k)
	if err == nil {
		err = s.replay.catchUp(ctx, r)
	}
	if err != nil {
		return nil, err
	}
	remote, loaded := s.replay.lookup(k)
	if !loaded {
		return nil, errNotLoaded
	}
	return remote, nil
}

// SegmentIDs returns the IDs of the segments that match, as far as this broker has read the catalog.
func (s *Service) SegmentIDs(match func(*catalog.Segment) bool) map[uuid.UUID]bool {
	ids := map[uuid.UUID]bool{}
	for _, c := range s.Segments() {
		if match(c) {
			ids[c.ID] = true
		}
	}
	return ids
}

// Deleting reports whether the deletion has begun of one of a partition's segments.
func (s *Service) Deleting(segments []*catalog.Segment) bool {
	return slices.ContainsFunc(segments, func(c *catalog.Segment) bool {
		now := s.Remote(c.Key).Find(c)
		return now != nil && now.State == catalog.Deleting
	})
}

// Lists reports whether Adopt would skip those segments of one partition that end at an offset.
func (s *Service) Lists(segments []*catalog.Segment, endOffset int64) bool {
	return !slices.ContainsFunc(segments, func(c *catalog.Segment) bool { return c.EndOffset == endOffset && !s.Remote(c.Key).Settled(c) })
}

// Catalog is the catalog as far as it could be read.
type Catalog struct {
	replay  *catalogReplay
	current map[*shard]bool // the shards that have been read to their end
}

// ReadCatalog reads the partitions of the catalog that have a leader, and waits for no other.
func (s *Service) ReadCatalog(ctx context.Context) Catalog {
	c := Catalog{&s.replay, map[*shard]bool{}}
	for _, r := range s.replay.routes(s.o.Image()) {
		err := s.replay.catchUp(ctx, r)
		for _, read := range r.shards {
			c.current[read] = err == nil
		}
	}
	return c
}

// Lacks reports whether Adopt would make an offset in a range readable, given the head that the store has
// of one partition. A part of the catalog that could not be read counts as lost.
func (c Catalog) Lacks(h *backup.Head, from, to int64) bool {
	if len(h.Segments) == 0 {
		return false
	}
	key := h.Segments[0].Key
	c.replay.mu.RLock()
	current := c.current[c.replay.shardLocked(key)]
	c.replay.mu.RUnlock()
	remote, _ := c.replay.lookup(key)
	if !current {
		remote = noSegments
	}
	// Without the history, the copy of a record that an unclean election replaced would hide the gap.
	lineage := catalog.Lineage{Remote: remote, History: h.Epochs, LogEndOffset: to}
	return slices.ContainsFunc(h.Segments, func(s *catalog.Segment) bool { return !remote.Settled(s) && lineage.Fills(s, from, to) })
}

// Remote returns a partition's segments, as far as this broker has read the catalog.
func (s *Service) Remote(k topicpartition.Key) *catalog.Partition {
	remote, _ := s.replay.lookup(k)
	return remote
}

// TopicConfig returns the settings of a topic's replicas.
func (s *Service) TopicConfig(name string) *replica.TopicConfig { return s.o.Topic(name) }

// FillGap adds a segment without records from the end of a span to an offset, so that readers can pass records
// that were deleted before their upload. history has the leader epochs up to there.
func (s *Service) FillGap(ctx context.Context, before catalog.Span, to int64, history []catalog.Epoch) error {
	if err := s.CheckOwner(ctx); err != nil {
		return err
	}
	s.mu.Lock()
	p := s.trackLocked(before.Key)
	s.mu.Unlock()
	isGap := func(c *catalog.Segment) bool { return c.StartOffset == before.To && c.EndOffset == to }
	if resumed, err := s.resume(ctx, p, isGap); resumed != nil || err != nil {
		return err
	}
	// The state at the end of the segment may be that of records which an unclean election has replaced.
	producers, err := layout.ProducersAtEnd(ctx, s.o.Store, catalog.Lineage{Remote: s.Remote(before.Key), History: history, LogEndOffset: before.To})
	if err != nil {
		return err
	}
	state := layout.State{History: history, Producers: producers.Append(nil)}
	source, err := layout.GapSource(before.To, to, state, before.NewestMs())
	if err != nil {
		return err
	}
	u, err := layout.Prepare(ctx, source)
	if err != nil {
		return err
	}
	if err := s.identify(&u.Segment, before.Key, before.Topic); err != nil {
		return err
	}
	manifest, err := s.putData(ctx, p, u, ctx.Err)
	if err != nil {
		return err
	}
	return s.finish(ctx, p, manifest)
}
