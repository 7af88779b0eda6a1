// Package cleared remembers where the reset that keeps clients has emptied each partition.
//
// That reset advances log start offsets. A consumer that is behind would take this for a loss of
// records, and fail or jump by auto.offset.reset. The broker therefore treats a position below a
// partition's cleared offset as that offset: in fetches, committed offsets, lag and queues.
//
// The offsets are in memory, shared by the nodes of one process. A Set is safe for concurrent use.
package cleared

import (
	"sync/atomic"

	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
)

// Offsets holds, for each partition, the first offset that the last clear has kept.
type Offsets map[topicpartition.Key]int64

// Set publishes the current Offsets. The zero value and a nil Set have none.
type Set struct {
	current atomic.Pointer[Offsets] // the map is immutable
}

// Store replaces the offsets. The caller must not change them afterwards.
func (s *Set) Store(o Offsets) { s.current.Store(&o) }

// Load returns the offsets, which the caller must not change.
func (s *Set) Load() Offsets {
	if s == nil {
		return nil
	}
	o := s.current.Load()
	if o == nil {
		return nil
	}
	return *o
}

// Offset returns a partition's cleared offset, or 0.
func (s *Set) Offset(topic uuid.UUID, index int32) int64 {
	return s.Load()[topicpartition.Key{TopicID: topic, Index: index}]
}

// Removed returns the exclusive end of what a clear has removed from a log that starts at an offset.
// It is below the cleared offset until the log has followed, and after a restore of its records.
func (s *Set) Removed(topic uuid.UUID, index int32, logStartOffset int64) int64 {
	return min(s.Offset(topic, index), logStartOffset)
}
