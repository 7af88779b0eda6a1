package share

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/base/clock"
	"sluice/internal/broker/peer/noderpc"
	"sluice/internal/broker/share/delivery"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

// A leader that has jobs for an idle worker interrupts that worker's waits at the other leaders.
//
// The problem: librdkafka, and other clients in record-limit mode, fetch from one leader at a time,
// and wait 500 ms or more at each that has nothing. A queue's workers have partitions on all leaders,
// so on three brokers each fetch from a backlog would take a second.
//
// A member is absent from the end of a request that gives it no job until its next fetch. During
// that time one goroutine watches its partitions. Once they have a job that no fetch takes, the
// goroutine calls the other leaders and ends. Those answer the member's next empty fetches at once.
//
// An absence causes at most one call to each leader, and an idle queue none. A lost call only lets
// a fetch wait as long as it has asked to.

const (
	// newJobGrace lets a waiting fetch take a new job, for which all absent members would be called.
	newJobGrace = time.Millisecond
	// skippedWaits is the number of empty responses that one call causes. One is too few: clients rotate
	// by partition, and pass over a leader whose last response they have yet to read.
	skippedWaits     = 4
	interruptTimeout = time.Second
)

// Interruption is the request of noderpc.Interrupt. The IDs need not be UTF-8.
type Interruption struct{ Group, Member []byte }

// Interrupt serves noderpc.Interrupt.
func (l *Leader) Interrupt(_ context.Context, i Interruption) (struct{}, error) {
	l.mu.Lock()
	s := l.sessionLocked(string(i.Group), string(i.Member))
	l.mu.Unlock()
	if s != nil {
		s.waitsToSkip.Store(skippedWaits)
		l.Waiting.Changed(s.wakeKey)
	}
	return struct{}{}, nil
}

// BeginAbsence ends a request of the member that has not called Fetch.
func (s *Session) BeginAbsence() {
	s.leader.mu.Lock()
	defer s.leader.mu.Unlock()
	s.beginAbsenceLocked()
}

func (s *Session) beginAbsenceLocked() {
	s.endAbsenceLocked()
	partitions := s.queues
	if s.fetches > 0 || len(partitions) == 0 {
		return
	}
	others := s.leader.otherLeaders(partitions)
	if len(others) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(s.ctx, IdleInterval) // by then, no fetch of the member waits
	s.endAbsence = cancel
	go func() {
		defer cancel()
		if s.awaitUntakenJob(ctx, partitions) {
			for _, to := range others {
				go s.interruptAt(to) // a broker that hangs must not delay the others
			}
		}
	}()
}

func (s *Session) endAbsenceLocked() {
	if s.endAbsence != nil {
		s.endAbsence()
		s.endAbsence = nil
	}
}

// otherLeaders returns the other brokers that lead a part of the partitions' topics.
func (l *Leader) otherLeaders(partitions []*sharePartition) (others []metadata.BrokerID) {
	image, seen := l.Image(), map[uuid.UUID]bool{}
	for _, p := range partitions {
		if seen[p.key.Topic] {
			continue
		}
		seen[p.key.Topic] = true
		topic, exists := image.TopicByID(p.key.Topic)
		if !exists {
			continue
		}
		for i := range topic.Partitions {
			if id := topic.Partitions[i].Leader; id >= 0 && id != l.NodeID && !slices.Contains(others, id) {
				others = append(others, id)
			}
		}
	}
	return others
}

// awaitUntakenJob returns true once a job waits that no fetch has taken. It returns false if the
// absence ends first, or the member still has jobs: its answer to those begins another absence.
func (s *Session) awaitUntakenJob(ctx context.Context, partitions []*sharePartition) bool {
	l := s.leader
	if slices.ContainsFunc(partitions, func(p *sharePartition) bool { return p.lockedBy(s.member) }) {
		return false
	}
	hasJob := func() bool { return slices.ContainsFunc(partitions, (*sharePartition).hasJob) }
	for !hasJob() {
		l.await(ctx, partitions, IdleInterval, hasJob)
		err := clock.Sleep(ctx, l.Clock, newJobGrace)
		if err != nil || l.ctx.Err() != nil { // after a stop, await returns at once
			return false
		}
	}
	return ctx.Err() == nil
}

func (p *sharePartition) lockedBy(member string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.window != nil && p.window.LockedBy(member)
}

func (p *sharePartition) hasJob() (has bool) {
	_, _ = p.whenLoaded(func(q *delivery.Queue) { has = q.Acquirable(rulesOf(p.settings)) }) // a fetch reports the error
	return has
}

func (s *Session) interruptAt(to metadata.BrokerID) {
	l := s.leader
	ctx, cancel := context.WithTimeout(l.ctx, interruptTimeout)
	defer cancel()
	send := noderpc.Sender(func(ctx context.Context, call kmsg.Request) (kmsg.Response, error) {
		return l.Leaders.Request(ctx, to, call)
	})
	// Release 0.6 and Kafka refuse the call, and their fetches wait.
	_ = send.CallJSON(ctx, noderpc.Interrupt, Interruption{[]byte(s.group), []byte(s.member)}, &struct{}{})
}
