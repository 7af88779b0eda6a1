package restore

// When a broker makes a backup, and what it reports about that.

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/tier"
	"sluice/broker/config"
	"sluice/broker/service"
)

const (
	// lookInterval is how often a broker checks whether a backup is due.
	lookInterval  = 10 * time.Second
	backupTimeout = 5 * time.Minute
)

// schedule is what a broker remembers during its turn to make the backups.
type schedule struct {
	// completeMs is when the store last had the cluster's complete state, as far as this broker knows. It is
	// 0 while the broker has neither read nor stored one.
	completeMs int64
	dueAt      time.Duration // of the next backup, on Options.Clock; only a success advances it
	err        error         // of the last backup
	loss       error         // names what the newest state keeps because the cluster has lost it; nil if nothing, or after err
}

// Status describes the backups. It is zero on a broker whose turn it is not.
type Status struct {
	AgeMs int64 // how long the store may have lacked changes to the cluster's state; 0 if that is unknown
	Err   error // of the last backup, or else what the cluster has lost and the backup keeps
}

// Status returns the status of this broker's backups.
func (s *Service) Status() Status {
	turn := s.schedule.Load()
	switch {
	case turn == nil:
		return Status{}
	case turn.completeMs == 0:
		return Status{Err: cmp.Or(turn.err, turn.loss)}
	}
	return Status{AgeMs: max(s.Clock.NowMs()-turn.completeMs, 1), Err: cmp.Or(turn.err, turn.loss)}
}

// StepInterval returns the time between two steps.
func StepInterval(c *config.Broker) time.Duration { return min(backupInterval(c), lookInterval) }

func backupInterval(c *config.Broker) time.Duration {
	return time.Duration(c.StateUploadIntervalMs()) * time.Millisecond
}

// Step makes a backup if one is due, once the cluster has something to back up.
// Two brokers that both have the turn only store more states.
func (s *Service) Step(ctx context.Context) (service.Due, error) {
	next, image := service.After(StepInterval(s.Config())), s.Image()
	if tier.Generation(image).IsZero() {
		s.EndTurn()
		return next, s.startIfNeeded(ctx, image)
	}
	turn, interval := *cmp.Or(s.schedule.Load(), &schedule{}), backupInterval(s.Config())
	if turn.completeMs == 0 {
		turn.completeMs = cmp.Or(s.lastStored(ctx), &backup.State{}).LastCompleteMs()
		s.schedule.Store(new(turn)) // the backup may take minutes
	}
	if left := turn.dueAt - s.Clock.Elapsed(); left > 0 && left <= interval { // the interval may have been lowered
		s.refreshLoss(ctx, turn)
		return next, nil
	}
	beganMs := s.Clock.NowMs()
	turn.loss, turn.err = s.backUpUnlessRestoring(ctx)
	if turn.err == nil {
		turn.completeMs = beganMs
		turn.dueAt = s.Clock.Elapsed() + interval
	}
	s.schedule.Store(&turn)
	return next, turn.err
}

// EndTurn forgets the schedule, which another broker now keeps.
func (s *Service) EndTurn() { s.schedule.Store(nil) }

// lastStored returns the newest state, so that a restart does not make a failing backup look new. It is
// empty if the store has none, and nil if it cannot be read.
func (s *Service) lastStored(ctx context.Context) *backup.State {
	ctx, cancel := context.WithTimeout(ctx, lookInterval)
	defer cancel()
	stored, err := backup.ReadStored(ctx, s.Tiered.Store(), tier.Generation(s.Image()))
	if err != nil { // the backup reports it
		return nil
	}
	return stored.Latest
}

// refreshLoss ends the report of a loss between two backups, since any broker may repair it.
func (s *Service) refreshLoss(ctx context.Context, turn schedule) {
	if turn.loss == nil {
		return
	}
	if state := s.lastStored(ctx); state != nil {
		turn.loss = cmp.Or(lossError(state), s.unfinishedError(ctx, state))
		s.schedule.Store(&turn)
	}
}

func (s *Service) backUpUnlessRestoring(ctx context.Context) (loss, err error) {
	if err := s.backupLock.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer s.backupLock.Release(1)
	state, err := s.backUp(ctx, settled{})
	if err != nil {
		return nil, err
	}
	return cmp.Or(lossError(state), s.unfinishedError(ctx, state)), nil
}

// recordDeletions stores a state before a deleted topic returns as it was at an earlier time, if the newest state
// still has that topic. Otherwise the topic, which keeps its ID, would seem to have lost its later records: the next
// repair would bring them back, and until then the backups would fail. The caller holds backupLock.
func (s *Service) recordDeletions(ctx context.Context, request backup.Request) error {
	own := tier.Generation(s.Image())
	if request.DryRun || request.Verify || request.Whole() || request.Newest() || s.Tiered.ReadOnly() || own.IsZero() {
		return nil
	}
	unrecorded := func() (bool, error) {
		stored, err := backup.ReadStored(ctx, s.Tiered.Store(), own)
		if err != nil || stored.Key == request.State {
			return false, err
		}
		return slices.ContainsFunc(stored.Latest.Topics, func(t backup.Topic) bool {
			_, exists := s.Image().TopicByID(t.ID)
			return !exists && slices.Contains(request.Topics, t.Name)
		}), nil
	}
	if needed, err := unrecorded(); !needed {
		return err
	}
	_, backupErr := s.backUp(ctx, settled{})
	if errors.As(backupErr, new(*tier.FencedError)) {
		return nil // the newest state may be later than this cluster's metadata; takeOwnership decides
	}
	// A backup that fails may still have stored its state, or been overtaken by another broker's.
	if needed, err := unrecorded(); !needed {
		return err
	}
	return errors.Join(errors.New("the newest backup still has the deleted topic; try again after the next one"), backupErr)
}

// backUpWhole repeats a backup while it is copying topics that take longer than backupTimeout. The caller
// holds backupLock.
func (s *Service) backUpWhole(ctx context.Context, done settled) error {
	backUp := func(ctx context.Context) error {
		_, err := s.backUp(ctx, done)
		return err
	}
	for {
		before := s.copies.bytes.Load()
		err := backUp(ctx)
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded) || s.copies.bytes.Load() == before:
			return retryStep(ctx, backUp)
		}
	}
}
