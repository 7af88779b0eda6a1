package tier

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/layout"
	"sluice/addon/bucket/tier/reader"
	"sluice/protocol/topicpartition"
)

// Status describes a tiered partition on its leader, as of the last review.
type Status struct {
	Topic     string
	Partition int32
	// CopiedEnd is the first offset that has no copy yet.
	LocalLogStartOffset, CopiedEnd int64
	RemoteSegments, RemoteBytes    int64
	// LagSegments and LagBytes are the closed local segments that have no copy.
	LagSegments, LagBytes int64
	// WaitedMs is an upper bound on how long the record at CopiedEnd has been on the broker.
	WaitedMs int64
	// CopyDisabled means that the operator has stopped the uploads.
	CopyDisabled bool
	// StalledMs is how long an upload has been due without one succeeding.
	StalledMs int64
	// Restorable means that the store has copies beyond the log's end, and that nothing has been written since
	// the replicas lost those records.
	Restorable bool
	// LostSegments counts the copies that the partition serves and that the store has lost. LostObject names
	// the first.
	LostSegments int64
	LostObject   string
	// Err is why the last upload or deletion failed, or why none can start; nil if all is well.
	Err error
}

// Stats counts a broker's work since its start.
type Stats struct {
	Uploads, UploadedBytes, UploadErrors int64
	Deletions, DeleteErrors              int64
	Reads                                reader.Stats
}

type counts struct {
	uploads, uploadedBytes, uploadErrors, deletions, deleteErrors, checkErrors, createErrors atomic.Int64
}

// Stats returns the present counts.
func (s *Service) Stats() Stats {
	c := &s.counts
	reads := s.reader.Stats()
	reads.Errors += c.checkErrors.Load()
	return Stats{
		Uploads: c.uploads.Load(), UploadedBytes: c.uploadedBytes.Load(), UploadErrors: c.uploadErrors.Load(),
		Deletions: c.deletions.Load(), DeleteErrors: c.deleteErrors.Load(), Reads: reads,
	}
}

// readErrorMemory is how long a failed read counts as a present problem. Nothing shows that it has ended.
const readErrorMemory = 5 * time.Minute

// holeMemory replaces it if the catalog lacked a copy. That is normal just after a restore, until this
// broker has read the catalog again, and a reader keeps meeting a real hole.
const holeMemory = maxRefreshPause

// Problem returns the error of the last check of the owner, of a recent read, or of an upload, deletion or
// check that is still being retried. It is nil if all is well.
func (s *Service) Problem() error {
	if err := s.OwnershipError(); err != nil {
		return err
	}
	reads, memory := s.reader.Stats(), readErrorMemory
	if errors.Is(reads.LastError, reader.ErrHole) {
		memory = holeMemory
	}
	if reads.LastError != nil && s.o.Clock.Elapsed()-reads.LastErrorAt < memory {
		return reads.LastError
	}
	for _, p := range s.Partitions() {
		outdated := IsFenced(p.Err) || errors.Is(p.Err, ErrCopiesElsewhere) // a later check has passed
		if p.Err != nil && !outdated && !errors.Is(p.Err, errNotLoaded) && !errors.Is(p.Err, errDoomed) {
			return p.Err
		}
	}
	return nil
}

// Partitions describes the tiered partitions that this broker leads, ordered by topic and partition.
func (s *Service) Partitions() (all []Status) {
	s.mu.Lock()
	partitions := slices.Collect(maps.Values(s.partitions))
	s.mu.Unlock()
	for _, p := range partitions {
		p.mu.Lock()
		if status := p.status; p.leads {
			status.Err = cmp.Or(status.Err, s.copies.Err(p), s.deletions.Err(p), s.checks.Err(p))
			all = append(all, status)
		}
		p.mu.Unlock()
	}
	slices.SortFunc(all, func(a, b Status) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return all
}

// recordLocked updates the status from a review. due says whether an upload is.
func (p *tracked) recordLocked(v *situation, due bool) {
	p.leads = v.leads && v.Log.Tiered
	p.status = Status{Partition: p.key.Index, LocalLogStartOffset: v.LocalLogStartOffset, CopiedEnd: v.CopiedEnd, WaitedMs: v.WaitedMs, Err: v.paused}
	p.status.CopyDisabled = v.CopyDisabled
	p.status.Topic = v.Remote.Topic
	if v.replica.Replica != nil {
		p.status.Topic = v.replica.Topic()
	}
	if due {
		p.dueSinceMs = cmp.Or(p.dueSinceMs, v.NowMs)
		p.status.StalledMs = max(v.NowMs-p.dueSinceMs, 0)
	} else {
		p.dueSinceMs = 0
	}
	// A lost copy stops counting once it is replaced, or its records are deleted.
	p.lost = slices.DeleteFunc(p.lost, func(c *catalog.Segment) bool {
		if !v.leads {
			return true
		}
		span, _ := v.At(max(c.StartOffset, v.LogStartOffset))
		return span.Segment == nil || span.ID != c.ID
	})
	p.status.LostSegments = int64(len(p.lost))
	if len(p.lost) > 0 {
		p.status.LostObject = layout.ObjectKey(p.lost[0], layout.LogSuffix)
	}
	mirrored := v.replica.Config != nil && v.replica.Config.Mirrored // a mirror discards records on purpose
	p.status.Restorable = v.leads && !mirrored && v.Continued()
	p.status.RemoteSegments = int64(len(v.Remote.Copies))
	p.status.RemoteBytes = v.Remote.CopiedBytes()
	for _, part := range v.Parts {
		if !part.Active {
			p.status.LagSegments++
			p.status.LagBytes += part.Bytes
		}
	}
}

// AllSegments is Segments after reading the whole catalog. Retry it after an error.
func (s *Service) AllSegments(ctx context.Context) ([]*catalog.Segment, error) {
	if err := s.catchUp(ctx); err != nil {
		return nil, err
	}
	if !s.replay.complete() {
		return nil, errNotLoaded
	}
	return s.Segments(), nil
}

// Segments returns all remote segments that this broker knows, of any partition and in any state.
func (s *Service) Segments() (all []*catalog.Segment) {
	for _, k := range slices.SortedFunc(maps.Keys(s.replay.keys()), topicpartition.Key.Compare) {
		remote, _ := s.replay.lookup(k)
		all = append(all, remote.All()...)
	}
	return all
}
