package share

// A session ends with its connection, as in Kafka, so the records of a killed worker come back at once.
//
// But a live client can also close a connection, as idle, while its application runs the jobs of a poll. It
// then answers them on a new one. If the jobs were released meanwhile, they would run twice, and a key's jobs
// out of order. So a queue's session outlives a connection that has been silent, for as long as the member
// goes on heartbeating to its coordinator. Its locks expire as they would with an open connection.

import (
	"context"
	"time"

	"sluice/broker/server/inuse"
	"sluice/broker/share/heartbeat"
	"sluice/internal/clock"
)

const (
	// longSilence is below the idle timeout of clients at their defaults, of which the shortest is 30 s.
	longSilence = 10 * time.Second
	// maxSilence ends a disconnected session without locks, which can still get late answers. It is the
	// default connections.max.idle.ms, which does that for a connected one.
	maxSilence = 10 * time.Minute
)

// attachLocked ties the session to a connection, instead of any earlier one.
func (s *Session) attachLocked(connection context.Context) {
	if s.detach != nil {
		s.detach()
	}
	attached, cancel := context.WithCancel(s.ctx)
	stop := context.AfterFunc(connection, func() {
		s.awaitReturn(attached)
		s.close(attached, true)
	})
	s.detach = func() {
		stop()
		cancel()
	}
	s.connection = connection
	inuse.While(connection, s.holdsJobs)
}

// mayReconnectLocked reports whether the member's client can have closed the connection as idle, and the
// group is a queue. A connection on which a fetch waits is not idle, and that fetch must acquire nothing
// after the close.
func (s *Session) mayReconnectLocked() bool {
	return s.fetches == 0 && s.silenceLocked() >= longSilence && s.leader.QueueSettings(s.group) != nil
}

func (s *Session) silenceLocked() time.Duration { return s.leader.Clock.Elapsed() - s.lastRequest }

// awaitReturn follows the end of a connection. It returns when attached ends, or when the member is no
// longer expected on a new connection.
func (s *Session) awaitReturn(attached context.Context) {
	l := s.leader
	ctx, cancel := context.WithCancel(attached)
	defer cancel()
	stop := context.AfterFunc(l.ctx, cancel)
	defer stop()
	for s.isExpected() {
		alive := heartbeat.AliveFor(ctx, l.State.Brokers, l.Image(), s.group, s.member)
		if alive <= 0 {
			return
		}
		if err := clock.Sleep(ctx, l.Clock, alive); err != nil {
			return
		}
	}
}

func (s *Session) isExpected() bool {
	s.leader.mu.Lock()
	defer s.leader.mu.Unlock()
	return s.mayReconnectLocked() && (s.silenceLocked() < maxSilence || s.holdsJobsLocked())
}

// holdsJobs reports whether the member has a lock in a queue. The broker then does not close its connection
// as idle: a client that cannot renew locks is silent while a job runs, and may give its session up.
func (s *Session) holdsJobs() bool {
	s.leader.mu.Lock()
	defer s.leader.mu.Unlock()
	return s.holdsJobsLocked()
}

func (s *Session) holdsJobsLocked() (holds bool) {
	if s.ctx.Err() != nil {
		return false
	}
	for _, p := range s.leader.groups[s.group].partitions {
		p.mu.Lock()
		holds = holds || p.queue != nil && p.window.Holds(s.member)
		p.mu.Unlock()
	}
	return holds
}
