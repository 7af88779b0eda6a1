package tier

import (
	"context"
	"slices"

	"sluice/internal/bucket/catalog"
	"sluice/protocol/logrecord"
)

// adoptedPerBatch keeps a batch of the metadata topic far below max.message.bytes.
const adoptedPerBatch = 200

// Adopt records those segments of one partition that the catalog lacks as finished copies. It is for a
// restore, which has found them in the store. The partition must be in this broker's metadata, or the
// copies would be deleted as orphans. Retry it after an error.
func (s *Service) Adopt(ctx context.Context, segments []*catalog.Segment) error {
	if len(segments) == 0 {
		return nil
	}
	key := segments[0].Key
	image := s.o.Image()
	r, err := s.journal.routeOf(image, key)
	if err == nil {
		err = s.journal.catchUp(ctx, r)
	}
	if err != nil {
		return err
	}
	remote, loaded := s.journal.lookup(key)
	if !loaded {
		return errNotLoaded
	}
	unknown := slices.DeleteFunc(slices.Clone(segments), func(c *catalog.Segment) bool { return remote.Find(c) != nil })
	for part := range slices.Chunk(unknown, adoptedPerBatch) {
		// A segment's two records share a batch, or a leader could take it for an abandoned upload.
		var records []logrecord.RemoteRecord
		for _, c := range part {
			adopted := *c
			adopted.MetadataOffset = image.Offset()
			records = append(records, adopted.Announcement(), adopted.Transition(catalog.Copied, int32(s.o.NodeID), s.o.Clock.NowMs()))
		}
		if err := s.journal.append(ctx, key, records...); err != nil {
			return err
		}
	}
	return nil
}

// Deleting reports whether the deletion has begun of a finished copy among the segments of one partition.
func (s *Service) Deleting(segments []*catalog.Segment) bool {
	return slices.ContainsFunc(segments, func(c *catalog.Segment) bool {
		remote, _ := s.journal.lookup(c.Key)
		now := remote.Find(c)
		return now != nil && now.State == catalog.Deleting && !now.Abandoned
	})
}
