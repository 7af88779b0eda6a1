package record

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/internal/units"
	"sluice/protocol/topicpartition"
)

// remaining tracks the unread offsets for --until-end. End offsets are fixed at startup, so
// concurrent writes cannot keep the consumer running.
//
// The consume loop reports records and asks whether it is done, while kgo's group goroutine reports
// assignments. In a group, only owned partitions count, and a new one counts from its committed
// offset. kgo reports that offset (starting) after the assignment (assigned), so done must not
// decide in between.
type remaining struct {
	mu       sync.Mutex
	untilEnd bool // set by start
	group    bool // set by start
	// settled is true while the assignment and its start offsets are known. assigned clears it,
	// unless there are no new partitions, and starting sets it.
	settled bool
	starts  map[topicpartition.Name]int64 // fixed by start
	ends    map[topicpartition.Name]int64 // exclusive; fixed by start
	next    map[topicpartition.Name]int64 // the offset to be read next; moved by read, skip, deletedBefore and starting
	mine    map[topicpartition.Name]bool  // added by assigned and removed by revoked; empty without a group
	// reading has the partitions of which a group's member has read a record since their assignment. Before
	// that, next may be a commit from which retention deleted records long ago.
	reading map[topicpartition.Name]bool
	deleted int64 // offsets before the ends that a topic deleted before they were read; only grows
}

// start sets each partition's start offset and exclusive end offset.
func (r *remaining) start(ranges map[string]map[int32]connect.Range, untilEnd, group bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.untilEnd = untilEnd
	r.group = group
	r.starts = map[topicpartition.Name]int64{}
	r.ends = map[topicpartition.Name]int64{}
	r.next = map[topicpartition.Name]int64{}
	r.mine = map[topicpartition.Name]bool{}
	r.reading = map[topicpartition.Name]bool{}
	for topic, partitions := range ranges {
		for partition, ends := range partitions {
			r.starts[topicpartition.Of(topic, partition)] = ends.Start
			r.ends[topicpartition.Of(topic, partition)] = ends.End
			r.next[topicpartition.Of(topic, partition)] = ends.Start
		}
	}
}

// startOf returns the offset that start has set, or 0 for a partition that did not exist then.
func (r *remaining) startOf(at topicpartition.Name) int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.starts[at]
}

// read counts a record, and reports whether it is one from before the end.
func (r *remaining) read(record *kgo.Record) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	at := topicpartition.Of(record.Topic, record.Partition)
	r.next[at] = record.Offset + 1
	r.reading[at] = true
	end, known := r.ends[at]
	return !r.untilEnd || known && record.Offset < end
}

// deletedBefore notes that a partition no longer has the offsets before start. kgo goes on at the start of
// the log without an error, so the output would otherwise look complete.
func (r *remaining) deletedBefore(at topicpartition.Name, start int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.untilEnd && (!r.group || r.reading[at]) {
		r.deleted += max(min(start, r.ends[at])-r.next[at], 0)
	}
	r.next[at] = max(r.next[at], start)
}

// missed returns an error if a purge or retention has overtaken the reading.
func (r *remaining) missed() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.deleted == 0 {
		return nil
	}
	return fmt.Errorf("the output is incomplete: a purge or retention deleted %s ahead of the reader", units.Count(int(r.deleted), "offset"))
}

// done reports whether all end offsets have been reached.
func (r *remaining) done() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.untilEnd || r.group && !r.settled {
		return false
	}
	for at, end := range r.ends {
		if r.next[at] < end && (!r.group || r.mine[at]) {
			return false
		}
	}
	return true
}

// unreadRange is the offsets of a partition that are still to be read; end is exclusive.
type unreadRange struct {
	topicpartition.Name
	next, end int64
}

// unread lists the unfinished partitions in order.
func (r *remaining) unread() []unreadRange {
	r.mu.Lock()
	defer r.mu.Unlock()
	var ranges []unreadRange
	for at, end := range r.ends {
		if r.next[at] < end && (!r.group || r.mine[at]) {
			ranges = append(ranges, unreadRange{at, r.next[at], end})
		}
	}
	slices.SortFunc(ranges, func(a, b unreadRange) int { return a.Compare(b.Name) })
	return ranges
}

// limits returns the exclusive offset up to which each unfinished partition of this reader is to be read.
func (r *remaining) limits() map[topicpartition.Name]int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	limits := map[topicpartition.Name]int64{}
	for at, end := range r.ends {
		if !r.untilEnd {
			end = math.MaxInt64
		}
		if r.next[at] < end && (!r.group || r.mine[at]) {
			limits[at] = end
		}
	}
	return limits
}

// skip advances a partition over offsets that hold no records.
func (r *remaining) skip(at topicpartition.Name, next int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.next[at] = max(r.next[at], next)
}

// incomplete is the error for stopping before the end.
func (r *remaining) incomplete(reason error) error {
	unread := r.unread()
	if len(unread) == 0 {
		return fmt.Errorf("the output is incomplete: the group has not assigned partitions: %w", reason)
	}
	u := unread[0]
	return fmt.Errorf("the output is incomplete: %d of %d partitions were not read to the end (%s-%d stopped at offset %d of %d): %w",
		len(unread), len(r.ends), u.Topic, u.Partition, u.next, u.end, reason)
}

// joining reports whether the member is still waiting for its assignment.
func (r *remaining) joining() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.group && !r.settled
}

// awaitsOffsets reports whether the member has partitions, but not yet their committed offsets.
func (r *remaining) awaitsOffsets() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !r.settled && len(r.mine) > 0
}

func (r *remaining) assigned(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for topic, list := range partitions {
		for _, partition := range list {
			r.mine[topicpartition.Of(topic, partition)] = true
		}
	}
	r.settled = len(partitions) == 0
}

// starting records the start offsets of newly assigned partitions: the committed offset, or else
// the one passed to start.
func (r *remaining) starting(_ context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for topic, partitions := range offsets {
		for partition, offset := range partitions {
			if at := offset.EpochOffset().Offset; at >= 0 {
				r.next[topicpartition.Of(topic, partition)] = at
			}
		}
	}
	r.settled = true
	return offsets, nil
}

func (r *remaining) revoked(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for topic, list := range partitions {
		for _, partition := range list {
			delete(r.mine, topicpartition.Of(topic, partition))
			delete(r.reading, topicpartition.Of(topic, partition))
		}
	}
}
