package afterloss

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"sluice/broker/coordinator/group"
	"sluice/internal/base/clock"
	"sluice/internal/base/wake"
	"sluice/internal/broker/backend"
	"sluice/internal/broker/peer/noderpc"
	"sluice/internal/broker/service"
	"sluice/internal/contract/losswire"
	"sluice/internal/contract/owntopic"
	"sluice/internal/contract/topicpartition"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/storage/vfs"
)

// OffsetOptions holds the dependencies of Offsets.
type OffsetOptions struct {
	NodeID   metadata.BrokerID
	Image    func() *metadata.Image
	Replicas backend.Replicas
	Brokers  backend.Peers // reaches this broker too
	Clock    clock.Clock   // one that no test control advances
	// NowMs is the clock of this broker's commits, which a test control can advance.
	NowMs func() int64
	FS    vfs.FS
	File  string      // in which the broker remembers its takeovers
	Known *LostEpochs // Apply removes the deleted topics from it
	// Crashed means that the broker has started after an unclean shutdown.
	Crashed bool
}

// Offsets tells the group coordinators where a broker's logs ended when it took them over. A group can have
// read no record beyond that end before that time, unless the log has lost it.
//
// A client may commit any number, so such an offset alone is no evidence. Offsets therefore reports only
// the takeovers that can lose records: unclean elections, and those of a broker that has crashed.
type Offsets struct {
	o     OffsetOptions
	pace  pace
	quiet quietTerms

	// Only Step uses these two.
	reported []*takeover // within the last rememberedFor, the oldest first
	unsaved  bool        // the file differs from due and reported

	anyDue atomic.Bool // len(due) > 0, for fetches that should take no lock

	mu  sync.Mutex
	due map[topicpartition.Name][]*takeover // nil if empty; Apply adds a takeover, and Step removes it once it is reported
}

var _ backend.OffsetChecks = (*Offsets)(nil)

// longestWithholding keeps an unavailable group coordinator from stopping the consumers of other groups.
const longestWithholding = 10 * time.Second

// takeover is a term that may have begun with a shorter log. Its times are on OffsetOptions.Clock.
type takeover struct {
	term
	// repeated marks the report of BeforeAppend. It delays no consumer, because each that is waiting for
	// the new record would get an error. Nor is it remembered.
	repeated      bool
	withheldUntil time.Duration // constant once the takeover is due
	// endOffset is -1 until the replica leads. After that, the takeover is reported even if its term ends.
	// Step sets it under Offsets.mu.
	endOffset int64

	// Only Step uses these four.
	lastEpoch  record.LeaderEpoch // see losswire.Takeover; constant once endOffset is set
	atMs       int64              // at, on OffsetOptions.NowMs; constant once endOffset is set
	at         time.Duration      // no later than the first record of the term
	reportedAt time.Duration      // set when it leaves Offsets.due
}

// ageMs rounds up, so that a time which is derived from it is no later than the takeover.
func (t *takeover) ageMs(now time.Duration) int64 {
	return (now - t.at + time.Millisecond - 1).Milliseconds()
}

// NewOffsets returns the service of one broker.
func NewOffsets(o OffsetOptions) *Offsets {
	s := &Offsets{o: o, pace: pace{changed: wake.NewSignal()}}
	s.load()
	return s
}

// Apply notes the takeovers of a delta. It must precede the replicas' Apply, or a commit of new records
// could be older than the takeover.
func (s *Offsets) Apply(d *metadata.Delta) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for t, p := range newTerms(d) {
		mayHaveLost := p.Recovering || s.o.Crashed
		if p.Leader == s.o.NodeID && mayHaveLost && !owntopic.Is(t.Topic) {
			s.addLocked(&takeover{term: t, at: s.o.Clock.Elapsed(), endOffset: -1})
			s.quiet.add(t)
		} else {
			s.quiet.remove(t.Name)
		}
	}
	if len(d.TopicsDeleted) > 0 {
		s.quiet.removeDeleted(d.Next)
	}
	for _, t := range d.TopicsDeleted {
		s.o.Known.forget(t.ID)
	}
}

func (s *Offsets) addLocked(t *takeover) {
	if s.due == nil {
		s.due = map[topicpartition.Name][]*takeover{}
	}
	t.withheldUntil = s.o.Clock.Elapsed() + longestWithholding
	s.due[t.Name] = append(s.due[t.Name], t)
	s.anyDue.Store(true)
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
	due, end := s.dueIn(topicpartition.Of(topic, index))
	if end >= 0 && offset > end {
		return true
	}
	return slices.ContainsFunc(due, func(t term) bool {
		_, start, err := t.open(s.o.Image(), s.o.Replicas)
		return err == nil && offset > start
	})
}

// dueIn describes the takeovers that withhold a partition's records: the terms whose end offset Step has
// yet to read, and the lowest end offset of the others, or -1.
func (s *Offsets) dueIn(name topicpartition.Name) (unread []term, end int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	end = -1
	for _, t := range s.due[name] {
		switch {
		case t.repeated, s.o.Clock.Elapsed() >= t.withheldUntil:
		case t.endOffset < 0:
			unread = append(unread, t.term)
		case end < 0 || t.endOffset < end:
			end = t.endOffset
		}
	}
	return unread, end
}

// Step makes one attempt to report the takeovers.
func (s *Offsets) Step(ctx context.Context) (service.Due, error) {
	image := s.o.Image()
	ready, ended := s.readEnds(image)
	s.remove(ended)
	s.remember(ready)
	if len(ready) > 0 {
		err := eachCoordinator(s.o.Brokers, image, group.Topic, func(c coordinator) error { return s.report(ctx, c, ready) })
		if !errors.Is(err, errPartial) {
			s.finish(ready)
		}
	}
	done := !s.anyDue.Load()
	next := s.pace.next(done)
	if done && len(s.reported) > 0 {
		next = service.After(s.reported[0].reportedAt + rememberedFor - s.o.Clock.Elapsed()).OrOn(s.pace.changed)
	}
	return next, nil
}

// readEnds returns the due takeovers whose end offset is known, and those that will never have one.
func (s *Offsets) readEnds(image *metadata.Image) (ready, ended []*takeover) {
	s.mu.Lock()
	due := slices.Concat(slices.Collect(maps.Values(s.due))...)
	s.mu.Unlock()
	for _, t := range due {
		if t.endOffset >= 0 {
			ready = append(ready, t)
			continue
		}
		now := s.o.Clock.Elapsed()
		switch replica, start, err := t.open(image, s.o.Replicas); {
		case err == nil:
			t.lastEpoch = t.epochBefore(replica)
			s.mu.Lock()
			t.endOffset = start
			s.mu.Unlock()
			t.atMs = s.o.NowMs() - t.ageMs(s.o.Clock.Elapsed())
			s.unsaved = true
			ready = append(ready, t)
		case errors.Is(err, errNoCheck):
			ended = append(ended, t)
		default:
			t.at = now
		}
	}
	return ready, ended
}

// remember forgets the takeovers that were reported long ago, and brings the file up to date.
func (s *Offsets) remember(due []*takeover) {
	isOld := func(t *takeover) bool { return s.o.Clock.Elapsed() >= t.reportedAt+rememberedFor }
	if len(s.reported) > 0 && isOld(s.reported[0]) {
		s.reported = slices.DeleteFunc(s.reported, isOld)
		s.unsaved = true
	}
	if s.unsaved {
		// A full or failed disk has findings of its own, and must not delay the report.
		s.unsaved = s.save(slices.Concat(s.reported, due)) != nil
	}
}

func (s *Offsets) finish(reported []*takeover) {
	now := s.o.Clock.Elapsed()
	for _, t := range reported {
		if !t.repeated {
			t.reportedAt = now
			s.reported = append(s.reported, t)
		}
	}
	s.remove(reported)
}

func (s *Offsets) remove(finished []*takeover) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, t := range finished {
		s.due[t.Name] = slices.DeleteFunc(s.due[t.Name], func(other *takeover) bool { return other == t })
		if len(s.due[t.Name]) == 0 {
			delete(s.due, t.Name)
		}
	}
	if len(s.due) == 0 {
		s.due = nil // a map does not return the memory of deleted keys
		s.anyDue.Store(false)
	}
}

// report converts the times to the coordinator's clock, which can differ from this broker's by any amount.
func (s *Offsets) report(ctx context.Context, c coordinator, due []*takeover) error {
	times, err := ask[[]losswire.TopicTakeovers, int64](ctx, c, noderpc.CheckOffsets, nil)
	if len(times) == 0 {
		return err
	}
	// The coordinator has read its clock before now, so each result is earlier than the takeover.
	theirNowMs, now := slices.Min(times), s.o.Clock.Elapsed()
	var topics []losswire.TopicTakeovers
	position := map[uuid.UUID]int{} // in topics
	for _, t := range due {
		i, listed := position[t.topicID]
		if !listed {
			i = len(topics)
			position[t.topicID] = i
			topics = append(topics, losswire.TopicTakeovers{Name: t.Topic, ID: t.topicID})
		}
		topics[i].Takeovers = append(topics[i].Takeovers, losswire.Takeover{
			Partition: t.Partition, EndOffset: t.endOffset, LastEpoch: t.lastEpoch, LeaderEpoch: t.leaderEpoch,
			BeforeMs: theirNowMs - t.ageMs(now), ConsumersOnly: t.repeated,
		})
	}
	_, err = ask[[]losswire.TopicTakeovers, int64](ctx, c, noderpc.CheckOffsets, topics)
	return err
}
