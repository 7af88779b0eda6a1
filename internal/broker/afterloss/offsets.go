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
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

// OffsetOptions holds the dependencies of Offsets.
type OffsetOptions struct {
	NodeID   metadata.BrokerID
	Image    func() *metadata.Image
	Replicas backend.Replicas
	Brokers  backend.Peers // reaches this broker too
	Clock    clock.Clock   // one that no test control advances
	// Crashed means that the broker has started after an unclean shutdown.
	Crashed bool
}

// Offsets tells the group coordinators where a broker's logs ended when it took them over. A group can have
// read no record beyond that end before that time, unless the log has lost it.
//
// A client may commit any number, so such an offset alone is no evidence. Offsets therefore reports only
// the takeovers that can lose records: unclean elections, and those of a broker that has crashed.
type Offsets struct {
	o    OffsetOptions
	pace pace

	anyDue atomic.Bool // len(due) > 0, for fetches that should take no lock

	mu  sync.Mutex
	due map[term]*takeover // nil if empty; Apply adds a takeover, and Step removes it once it is reported
}

var _ backend.OffsetChecks = (*Offsets)(nil)

// longestWithholding keeps an unavailable group coordinator from stopping the consumers of other groups.
const longestWithholding = 10 * time.Second

// takeover belongs to Step once it is in Offsets.due.
type takeover struct {
	withheldUntil time.Duration // on the clock; constant, so any goroutine may read it

	at time.Duration // on the clock, no later than the first record of the term
	// endOffset is -1 until the replica leads. After that, the takeover is reported even if its term ends.
	endOffset int64
}

// NewOffsets returns the service of one broker.
func NewOffsets(o OffsetOptions) *Offsets {
	return &Offsets{o: o, pace: pace{changed: wake.NewSignal()}}
}

// Apply notes the takeovers of a delta. It must precede the replicas' Apply, or a commit of new records
// could be older than the takeover.
func (s *Offsets) Apply(d *metadata.Delta) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for t, p := range newTerms(d) {
		mayHaveLost := p.Recovering || s.o.Crashed
		if p.Leader != s.o.NodeID || !mayHaveLost || owntopic.Is(t.Topic) {
			continue
		}
		if s.due == nil {
			s.due = map[term]*takeover{}
		}
		now := s.o.Clock.Elapsed()
		s.due[t] = &takeover{withheldUntil: now + longestWithholding, at: now, endOffset: -1}
		s.anyDue.Store(true)
		s.pace.changed.Notify()
	}
}

// Unchecked returns the partitions in which a coordinator may still have an offset of a lost record.
func (s *Offsets) Unchecked() map[topicpartition.Name]bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	unchecked := make(map[topicpartition.Name]bool, len(s.due))
	for t := range s.due {
		unchecked[t.Name] = true
	}
	return unchecked
}

// Withholds implements backend.OffsetChecks. A consumer that read on from a stale offset would commit a
// later one, and the coordinator could no longer tell that it has skipped records.
func (s *Offsets) Withholds(name string, index int32, offset int64) bool {
	if !s.anyDue.Load() {
		return false
	}
	image := s.o.Image()
	topic, exists := image.Topic(name)
	if !exists || int(index) >= len(topic.Partitions) {
		return false
	}
	t := termOf(topic, index)
	s.mu.Lock()
	taken := s.due[t]
	s.mu.Unlock()
	if taken == nil || s.o.Clock.Elapsed() >= taken.withheldUntil {
		return false
	}
	_, start, err := t.open(image, s.o.Replicas)
	return err == nil && offset > start
}

// Step makes one attempt to report the takeovers.
func (s *Offsets) Step(ctx context.Context) (service.Due, error) {
	s.mu.Lock()
	due := maps.Clone(s.due)
	s.mu.Unlock()
	image := s.o.Image()
	var finished []term
	for t, taken := range due {
		if taken.endOffset >= 0 {
			continue
		}
		now := s.o.Clock.Elapsed()
		_, start, err := t.open(image, s.o.Replicas)
		if err == nil {
			taken.endOffset = start
			continue
		}
		taken.at = now
		delete(due, t)
		if errors.Is(err, errNoCheck) {
			finished = append(finished, t)
		}
	}
	if len(due) > 0 {
		err := eachCoordinator(s.o.Brokers, image, group.Topic, func(c coordinator) error { return s.report(ctx, c, due) })
		if !errors.Is(err, errPartial) {
			finished = slices.AppendSeq(finished, maps.Keys(due))
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, t := range finished {
		delete(s.due, t)
	}
	if len(s.due) == 0 {
		s.due = nil // a map does not return the memory of deleted keys
		s.anyDue.Store(false)
	}
	return s.pace.next(s.due == nil), nil
}

// report converts the times to the coordinator's clock, which can differ from this broker's by any amount.
func (s *Offsets) report(ctx context.Context, c coordinator, due map[term]*takeover) error {
	times, err := ask[[]losswire.TopicTakeovers, int64](ctx, c, noderpc.CheckOffsets, nil)
	if len(times) == 0 {
		return err
	}
	// The coordinator has read its clock before now, so each result is earlier than the takeover.
	theirNowMs, now := slices.Min(times), s.o.Clock.Elapsed()
	var topics []losswire.TopicTakeovers
	position := map[uuid.UUID]int{} // in topics
	for t, taken := range due {
		i, listed := position[t.topicID]
		if !listed {
			i = len(topics)
			position[t.topicID] = i
			topics = append(topics, losswire.TopicTakeovers{Name: t.Topic, ID: t.topicID})
		}
		sinceMs := (now - taken.at + time.Millisecond - 1).Milliseconds()
		topics[i].Takeovers = append(topics[i].Takeovers, losswire.Takeover{Partition: t.Partition, EndOffset: taken.endOffset, BeforeMs: theirNowMs - sinceMs})
	}
	_, err = ask[[]losswire.TopicTakeovers, int64](ctx, c, noderpc.CheckOffsets, topics)
	return err
}
