package tier

// The heartbeats of the store's writer, and the watch that a fenced broker keeps on them.

import (
	"context"
	"errors"
	"slices"
	"time"

	"sluice/addon/bucket/term"
	"sluice/addon/bucket/tier/ownership"
	"sluice/broker/service"
	"sluice/internal/clock"
	"sluice/protocol/uuid"
)

const (
	// heartbeatBrokers is how many brokers store heartbeats. With one, its failure would look like the
	// cluster's until the controller fences it.
	heartbeatBrokers = 3
	samplePause      = 500 * time.Millisecond
	// answerMargin is what WatchWriter leaves of its caller's time.
	answerMargin = 5 * time.Second
)

func (s *Service) stateInterval() time.Duration {
	return time.Duration(s.o.Config().StateIntervalMs) * time.Millisecond
}

// Heartbeat is the step of a service that every broker runs. It needs no quorum, because a cluster without
// one can still change the store.
func (s *Service) Heartbeat(ctx context.Context) (service.Due, error) {
	ctx, cancel := s.withTimeout(ctx)
	defer cancel()
	period, image := ownership.HeartbeatPeriod(s.stateInterval()), s.o.Image()
	var err error
	switch generation := Generation(image); {
	case generation.IsZero() && s.OwnershipError() != nil:
		_ = s.CheckUnused(ctx) // OwnershipError has the result
	case generation.IsZero():
	// A cluster that has been replaced would keep every other from taking the store over.
	case !s.checkedLately() && s.verifyOwner(ctx) != nil: // OwnershipError reports why
	case slices.Contains(service.FirstBrokers(image, heartbeatBrokers, MayWrite), s.o.NodeID):
		err = s.beat(ctx, term.Heartbeat{Generation: generation, PeriodMs: period.Milliseconds(), Term: s.Claim().Number})
	}
	if IsFenced(s.OwnershipError()) { // so that a repair need not begin its watch with the command
		_, err = s.sample(ctx)
	}
	return service.After(period), err
}

func (s *Service) beat(ctx context.Context, h term.Heartbeat) (err error) {
	h.Token, err = uuid.New(s.o.Random)
	if err != nil {
		return err
	}
	if self, registered := s.o.Image().Broker(s.o.NodeID); registered {
		h.Incarnation = self.IncarnationID
	}
	return term.PutHeartbeat(ctx, s.o.Store, int32(s.o.NodeID), h)
}

// sample reads the writer's term and heartbeats, and returns all that this broker has seen of them.
func (s *Service) sample(ctx context.Context) (ownership.Observation, error) {
	ctx, cancel := s.withTimeout(ctx)
	defer cancel()
	s.sampling.Lock()
	defer s.sampling.Unlock()
	began := s.o.Clock.Elapsed()
	newest, termErr := term.Newest(ctx, s.o.Store)
	heartbeats, err := term.Heartbeats(ctx, s.o.Store)
	if err := errors.Join(termErr, err); err != nil {
		return ownership.Observation{}, err
	}
	s.observed = s.observed.With(ownership.Sample{Newest: newest, Heartbeats: heartbeats, Began: began, Ended: s.o.Clock.Elapsed()})
	return s.observed, nil
}

// WatchWriter waits until it is clear whether the store's writer is alive, and returns its newest term.
// For a caller that cannot wait that long, such as the console, the writer counts as alive.
func (s *Service) WatchWriter(ctx context.Context, dryRun bool) (newest term.Term, alive bool, err error) {
	patience := ctx
	if deadline, has := ctx.Deadline(); has {
		var cancel context.CancelFunc
		patience, cancel = context.WithDeadline(ctx, deadline.Add(-answerMargin))
		defer cancel()
	}
	o, err := s.sample(ctx)
	before := o.Changes
	for err == nil && o.Judge(before, dryRun) == ownership.Undecided {
		if err := clock.Sleep(patience, s.o.Clock, samplePause); err != nil {
			return o.Last.Newest, true, ctx.Err()
		}
		o, err = s.sample(ctx)
	}
	return o.Last.Newest, o.Judge(before, dryRun) == ownership.Alive, err
}
