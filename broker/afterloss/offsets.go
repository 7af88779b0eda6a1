package afterloss

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"sluice/broker/backend"
	"sluice/broker/service"
	"sluice/internal/clock"
	"sluice/internal/wake"
	"sluice/protocol/ext/losswire"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/storage/vfs"
)

// OffsetOptions holds the dependencies of Offsets.
type OffsetOptions struct {
	Image    func() *metadata.Image
	Replicas backend.Replicas
	Brokers  backend.Peers // reaches this broker too
	Clock    clock.Clock   // one that no test control advances
	// NowMs is the clock of this broker's commits, which a test control can advance.
	NowMs func() int64
	FS    vfs.FS
	File  string      // in which the broker remembers the takeovers that it has yet to report
	Known *LostEpochs // Apply removes the deleted topics from it
}

// Offsets tells the group coordinators where a broker's logs ended when it took them over. A group can have
// read no record beyond that end before that time, unless the log has lost it.
//
// A client may commit any number, so such an offset alone is no evidence. Offsets therefore gets only
// the takeovers that can have lost records; replica.Options.AfterLoss chooses them.
type Offsets struct {
	o     OffsetOptions
	pace  pace
	quiet quietTerms

	unsaved atomic.Bool // the file differs from due
	anyDue  atomic.Bool // len(due) > 0, for fetches that should take no lock

	mu sync.Mutex
	// due is nil if empty. addLocked appends a takeover, and Step removes it once it is reported.
	due map[topicpartition.Name][]*takeover
}

var _ backend.OffsetChecks = (*Offsets)(nil)

// longestWithholding keeps an unavailable group coordinator from stopping the consumers of other groups.
const longestWithholding = 10 * time.Second

// takeover is a term that may have begun with a shorter log. Its times are on OffsetOptions.Clock. It is
// constant once it is due.
type takeover struct {
	term
	endOffset int64
	lastEpoch record.LeaderEpoch // see losswire.Takeover
	at        time.Duration      // no later than the first record of the term
	atMs      int64              // at, on OffsetOptions.NowMs
	// repeated marks the report of BeforeAppend. It delays no consumer, because each that is waiting for
	// the new record would get an error. Nor is it remembered.
	repeated      bool
	withheldUntil time.Duration
}

// ageMs rounds up, so that a time which is derived from it is no later than the takeover.
func (t *takeover) ageMs(now time.Duration) int64 {
	return (now - t.at + time.Millisecond - 1).Milliseconds()
}

// covers reports whether t finds every offset that an earlier takeover of its partition finds.
func (t *takeover) covers(earlier *takeover) bool {
	return (!t.repeated || earlier.repeated) && t.endOffset <= earlier.endOffset && t.lastEpoch <= earlier.lastEpoch
}

// NewOffsets returns the service of one broker.
func NewOffsets(o OffsetOptions) *Offsets {
	s := &Offsets{o: o, pace: pace{changed: wake.NewSignal()}}
	s.load()
	return s
}

// Add implements replica.Options.AfterLoss.
func (s *Offsets) Add(topic string, id uuid.UUID, at losswire.Takeover) {
	if owntopic.Is(topic) || isCopy(s.o.Image(), topic) {
		return
	}
	t := &takeover{
		term: term{topicpartition.Of(topic, at.Partition), id, at.LeaderEpoch}, endOffset: at.EndOffset, lastEpoch: at.LastEpoch,
		at: s.o.Clock.Elapsed(), atMs: s.o.NowMs(),
	}
	s.add(t)
	s.quiet.add(t)
}

// Apply forgets what a delta has ended. It must precede the replicas' Apply, which begins the next terms.
func (s *Offsets) Apply(d *metadata.Delta) {
	for t := range newTerms(d) {
		s.quiet.remove(t.Name)
	}
	if len(d.TopicsDeleted) > 0 {
		s.quiet.removeDeleted(d.Next)
	}
	for _, t := range d.TopicsDeleted {
		s.o.Known.forget(t.ID)
	}
}

// add makes a takeover due. It bounds those of the partition, or a broker that crashes before it can report
// would need more memory at each start.
func (s *Offsets) add(t *takeover) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.due == nil {
		s.due = map[topicpartition.Name][]*takeover{}
	}
	t.withheldUntil = s.o.Clock.Elapsed() + longestWithholding
	due := append(slices.DeleteFunc(s.due[t.Name], t.covers), t)
	s.due[t.Name] = due[max(0, len(due)-maxTakeoversPerPartition):]
	s.anyDue.Store(true)
	if !t.repeated {
		s.unsaved.Store(true)
	}
	s.pace.changed.Notify()
}

// Unchecked returns the partitions in which a coordinator may still have an offset of a lost record.
func (s *Offsets) Unchecked() map[topicpartition.Name]bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	unchecked := make(map[topicpartition.Name]bool, len(s.due))
	for name := range s.due {
		unchecked[name] = true
	}
	return unchecked
}

// Withholds implements backend.OffsetChecks. A consumer that read on from a stale offset would commit a
// later one, and the coordinator could no longer tell that it has skipped records.
func (s *Offsets) Withholds(topic string, index int32, offset int64) bool {
	if !s.anyDue.Load() {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.due[topicpartition.Of(topic, index)], func(t *takeover) bool {
		return offset > t.endOffset && !t.repeated && s.o.Clock.Elapsed() < t.withheldUntil
	})
}

// Step makes one attempt to report the takeovers.
func (s *Offsets) Step(ctx context.Context) (service.Due, error) {
	due := s.allDue()
	image := s.o.Image() // after that, so that it has their topics
	var live, deleted []*takeover
	for _, t := range due {
		if _, exists := image.TopicByID(t.topicID); exists {
			live = append(live, t)
		} else {
			deleted = append(deleted, t)
		}
	}
	s.remove(deleted)
	s.remember()
	s.remove(s.report(ctx, image, live))
	s.remember()
	return s.pace.next(!s.anyDue.Load()), nil
}

// Close saves the takeovers that no step has seen. It follows the last step.
func (s *Offsets) Close() { s.remember() }

// allDue has the takeovers of each partition side by side, the oldest first.
func (s *Offsets) allDue() []*takeover {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Concat(slices.Collect(maps.Values(s.due))...)
}

func (s *Offsets) remove(finished []*takeover) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, t := range finished {
		if rest := slices.DeleteFunc(s.due[t.Name], func(other *takeover) bool { return other == t }); len(rest) > 0 {
			s.due[t.Name] = rest
		} else {
			delete(s.due, t.Name)
		}
		if !t.repeated {
			s.unsaved.Store(true)
		}
	}
	if len(s.due) == 0 {
		s.due = nil // a map does not return the memory of deleted keys
		s.anyDue.Store(false)
	}
}
