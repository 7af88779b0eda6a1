// Package catalog is the deterministic core that knows which ranges of each log are in the object
// store. It replays the records of __remote_log_metadata, and matches the copies against a log's
// leader epochs.
//
// Every broker that replays the same records gets the same states. A Catalog is not safe for
// concurrent use; the Partitions that it publishes are immutable.
package catalog

import (
	"errors"
	"math"
	"slices"

	"sluice/protocol/logrecord"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
)

// Catalog holds the state after the records of one partition of Topic. The zero value is empty.
type Catalog struct {
	partitions map[topicpartition.Key]*entry
	changed    []topicpartition.Key // since Publish; the keys of the entries that are dirty
}

type entry struct {
	topic   string // shared by the segments, to save memory
	current map[uuid.UUID]*Segment
	copied  int // how many of current are Copied
	// finished has the segments that have become Copied since the last Publish. changing has the last
	// Partition.Changing, and those that have become Copying or Deleting since. Both may hold outdated states.
	finished, changing []*Segment
	list               *copyList  // as of the last Publish
	retired            retirement // the one with the highest end offset; zero if none
	dirty              bool
}

// outdated reports whether a segment has left the state that s has.
func (e *entry) outdated(s *Segment) bool { return e.current[s.ID] != s }

// retirement is the beginning of a finished copy's deletion.
type retirement struct {
	endOffset, order int64 // of the copy
	atMs             int64
}

var errInvalid = errors.New("the segment's offsets, size or leader epochs are invalid")

// Apply replays the record at an offset. It ignores one that repeats or contradicts an earlier record,
// as those of a former leader may.
func (c *Catalog) Apply(offset int64, r logrecord.RemoteRecord) error {
	switch r := r.(type) {
	case *logrecord.RemoteSegmentRecord:
		s := announced(r)
		if !s.Valid() {
			return errInvalid
		}
		s.Order = offset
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
			c.partitions = map[topicpartition.Key]*entry{}
		}
		e = &entry{topic: s.Topic, current: map[uuid.UUID]*Segment{}, list: &copyList{}}
		c.partitions[s.Key] = e
	}
	if e.current[s.ID] != nil {
		return
	}
	s.Topic = e.topic
	e.current[s.ID] = s
	e.changing = append(e.changing, s)
	c.touch(s.Key, e)
}

func (c *Catalog) update(r *logrecord.RemoteSegmentUpdateRecord) {
	e, to := c.partitions[keyOf(r.Segment)], State(r.State)
	if e == nil {
		return
	}
	before := e.current[r.Segment.ID]
	if before == nil || to <= before.State || to > Deleted || r.Abandons && before.State != Copying {
		return
	}
	if before.State == Copied && before.EndOffset >= e.retired.endOffset {
		e.retired = retirement{before.EndOffset, before.Order, r.EventTimestampMs}
	}
	c.touch(before.Key, e)
	if before.State == Copied {
		e.copied--
	}
	if to == Deleted {
		delete(e.current, before.ID)
		return
	}
	after := *before
	after.State = to
	after.Abandoned = to == Deleting && before.State == Copying
	if after.Abandoned {
		after.AbandonedMs = r.EventTimestampMs
	}
	e.current[after.ID] = &after
	if to == Copied {
		e.copied++
		e.finished = append(e.finished, &after)
	} else {
		e.changing = append(e.changing, &after)
	}
}

func (c *Catalog) touch(k topicpartition.Key, e *entry) {
	if !e.dirty {
		e.dirty = true
		c.changed = append(c.changed, k)
	}
}

// Publish calls f with each partition that has changed since the last call.
func (c *Catalog) Publish(f func(topicpartition.Key, *Partition)) {
	for _, k := range c.changed {
		e := c.partitions[k]
		e.list = e.list.update(e.finished, e.outdated, e.copied)
		e.finished = nil
		var changing []*Segment // in a new array, because the last Partition may have the old one
		for _, s := range e.changing {
			if !e.outdated(s) {
				changing = append(changing, s)
			}
		}
		slices.SortFunc(changing, ByStart)
		e.changing = changing
		e.dirty = false
		// Without Clip, a reader's append would overwrite the next segment.
		f(k, &Partition{
			Topic: e.topic, Copies: slices.Clip(e.list.copies), totals: e.list.totals, list: e.list, Changing: slices.Clip(changing),
			RetiredTo: e.retired.endOffset,
		})
	}
	c.changed = nil
}

// Forget drops the partitions that have had no segment since a time, and calls forgotten with each. It
// returns the first offset that a replay needs to find all segments, and the RetiredTo of the deletions
// since that time. If no record is needed, that is math.MaxInt64. All changes must have been published.
func (c *Catalog) Forget(beforeMs int64, forgotten func(topicpartition.Key)) (neededFrom int64) {
	neededFrom = math.MaxInt64
	for k, e := range c.partitions {
		if e.retired.endOffset > 0 && e.retired.atMs >= beforeMs {
			neededFrom = min(neededFrom, e.retired.order)
		} else if len(e.current) == 0 {
			delete(c.partitions, k)
			forgotten(k)
		}
		for _, list := range [][]*Segment{e.list.copies, e.changing} {
			for _, s := range list {
				neededFrom = min(neededFrom, s.Order)
			}
		}
	}
	return neededFrom
}
