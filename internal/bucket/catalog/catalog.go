// Package catalog is the deterministic core that knows which ranges of each log are in the object
// store. It replays the records of __remote_log_metadata, and matches the copies against a log's
// leader epochs.
//
// Every broker that replays the same records gets the same states. A Catalog is not safe for
// concurrent use; the Partitions that it publishes are immutable.
package catalog

import (
	"cmp"
	"errors"
	"slices"

	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
)

// Partition lists the remote segments of one partition. The zero value has none.
type Partition struct {
	// Segments are ordered by start offset, and may overlap. None is Deleted.
	Segments []*Segment
	// RetiredTo is the highest end offset of a finished copy whose deletion has begun.
	RetiredTo int64
	// OrphanedMs is when a broker found the partition deleted; 0 before that, and after its restore.
	OrphanedMs int64
	widest     int64 // no segment has more offsets
}

// Find returns the segment with the id of s in its present state, or nil if it is Deleted or unknown.
func (p *Partition) Find(s *Segment) *Segment {
	if i, found := slices.BinarySearchFunc(p.Segments, s, byStart); found {
		return p.Segments[i]
	}
	return nil
}

func byStart(a, b *Segment) int {
	if a.StartOffset != b.StartOffset {
		return cmp.Compare(a.StartOffset, b.StartOffset)
	}
	return a.ID.Compare(b.ID)
}

// Catalog holds the state after the records of one partition of Topic. The zero value is empty.
type Catalog struct {
	partitions map[Key]*entry
	changed    []Key // since Publish; the keys of the entries that are dirty
}

type entry struct {
	published  *Partition
	topic      string // shared by the segments, to save memory
	current    map[uuid.UUID]*Segment
	added      []*Segment // since published, as they were announced
	announced  uint32     // the Order of the last segment
	retiredTo  int64
	orphanedMs int64
	dirty      bool
}

var errInvalid = errors.New("the segment's offsets, size or leader epochs are invalid")

// Apply replays one record. It ignores one that repeats or contradicts an earlier record, as those
// of a former leader may.
func (c *Catalog) Apply(r logrecord.RemoteRecord) error {
	switch r := r.(type) {
	case *logrecord.RemoteSegmentRecord:
		s := announced(r)
		if !s.Valid() {
			return errInvalid
		}
		c.add(s)
	case *logrecord.RemoteSegmentUpdateRecord:
		c.update(r)
	}
	return nil
}

func (c *Catalog) add(s *Segment) {
	e := c.partitions[s.Key]
	if e == nil {
		if c.partitions == nil {
			c.partitions = map[Key]*entry{}
		}
		e = &entry{published: &Partition{}, topic: s.Topic, current: map[uuid.UUID]*Segment{}}
		c.partitions[s.Key] = e
	}
	if e.current[s.ID] != nil {
		return
	}
	e.announced++
	s.Order = e.announced
	s.Topic = e.topic
	e.current[s.ID] = s
	e.added = append(e.added, s)
	c.touch(s.Key, e)
}

func (c *Catalog) update(r *logrecord.RemoteSegmentUpdateRecord) {
	e, to := c.partitions[keyOf(r.Segment)], State(r.State)
	if e == nil {
		return
	}
	before := e.current[r.Segment.ID]
	if before != nil && before.State == Copied && to == Copied {
		c.noteOrphaning(before.Key, e, r)
		return
	}
	if before == nil || to <= before.State || to > Deleted || r.Abandons && before.State != Copying {
		return
	}
	if before.State == Copied {
		e.retiredTo = max(e.retiredTo, before.EndOffset)
	}
	c.touch(before.Key, e)
	if to == Deleted {
		delete(e.current, before.ID)
		return
	}
	after := *before
	after.State = to
	after.Abandoned = to == Deleting && before.State == Copying
	e.current[after.ID] = &after
}

// noteOrphaning applies the result of Segment.Orphaning. The grace period starts with the first note.
func (c *Catalog) noteOrphaning(k Key, e *entry, r *logrecord.RemoteSegmentUpdateRecord) {
	if r.Orphaned == (e.orphanedMs > 0) {
		return
	}
	e.orphanedMs = 0
	if r.Orphaned {
		e.orphanedMs = max(r.EventTimestampMs, 1)
	}
	c.touch(k, e)
}

func (c *Catalog) touch(k Key, e *entry) {
	if !e.dirty {
		e.dirty = true
		c.changed = append(c.changed, k)
	}
}

// Publish calls f with each partition that has changed since the last call.
func (c *Catalog) Publish(f func(Key, *Partition)) {
	for _, k := range c.changed {
		e := c.partitions[k]
		p := &Partition{Segments: make([]*Segment, 0, len(e.current)), RetiredTo: e.retiredTo, OrphanedMs: e.orphanedMs}
		for _, s := range slices.Concat(e.published.Segments, e.added) {
			if now := e.current[s.ID]; now != nil {
				p.Segments = append(p.Segments, now)
				p.widest = max(p.widest, now.EndOffset-now.StartOffset)
			}
		}
		slices.SortFunc(p.Segments, byStart)    // almost sorted, so this is linear
		p.Segments = slices.Compact(p.Segments) // a segment can be announced again after its deletion
		e.published = p
		e.added = nil
		e.dirty = false
		f(k, p)
	}
	c.changed = nil
}
