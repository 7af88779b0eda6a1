package restore

// The periodic upload of the cluster's state. A round remembers nothing about the store: it reads the
// previous state from there, so it sees what another broker has uploaded or pruned, and what has been lost.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"go.uber.org/zap"

	"sluice/broker/internal/service/tier"
	"sluice/internal/bucket/backup"
	"sluice/internal/clock"
	"sluice/protocol/uuid"
)

const (
	// lookInterval is how often a broker checks whether an upload is due, and so the delay of a retry.
	lookInterval  = 10 * time.Second
	uploadTimeout = 5 * time.Minute
)

// turn is the time in which a broker is the one that uploads.
type turn struct {
	mu sync.Mutex
	// completeMs is when the store last had the cluster's complete state, as far as this broker knows. It
	// is 0 outside its turn.
	completeMs int64
	err        error // of the turn's last round
}

func (t *turn) set(completeMs int64, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.completeMs = completeMs
	t.err = err
}

// Status describes the backups. It is zero on a broker whose turn it is not.
type Status struct {
	AgeMs int64 // how long the store may have lacked changes to the cluster's state; at least 1
	Err   error // of the last round
}

// Status returns the state of this broker's uploads.
func (s *Service) Status() Status {
	s.turn.mu.Lock()
	defer s.turn.mu.Unlock()
	if s.turn.completeMs == 0 {
		return Status{}
	}
	return Status{AgeMs: max(s.Clock.NowMs()-s.turn.completeMs, 1), Err: s.turn.err}
}

// Run uploads the cluster's state until ctx ends, while this broker has the lowest ID of the active
// ones and some topic has been tiered. Two brokers that both think so only upload twice.
func (s *Service) Run(ctx context.Context) {
	var completeMs int64    // as in turn
	var dueAt time.Duration // of the next round
	for {
		interval := time.Duration(s.Config().StateUploadIntervalMs()) * time.Millisecond
		if err := clock.Sleep(ctx, s.Clock, min(interval, lookInterval)); err != nil {
			return
		}
		image := s.Image()
		s.startIfAsked(ctx, image)
		brokers := activeBrokers(image)
		if tier.Generation(image).IsZero() || len(brokers) == 0 || brokers[0].ID != s.NodeID {
			completeMs = 0
			s.turn.set(0, nil)
			continue
		}
		if completeMs == 0 {
			completeMs = s.lastStoredMs(ctx, tier.Generation(image))
			dueAt = 0
		}
		if now := s.Clock.Elapsed(); now < dueAt && dueAt-now <= interval { // the interval may have been lowered
			continue
		}
		beganMs := s.Clock.NowMs()
		err := s.uploadUnlessRestoring(ctx)
		if err == nil {
			completeMs = beganMs
			dueAt = s.Clock.Elapsed() + interval
		} else if ctx.Err() == nil {
			s.Log.Warn("failed to upload the cluster's state; will retry", zap.Error(err))
		}
		s.turn.set(completeMs, err)
	}
}

// lastStoredMs returns the time of the newest complete state, so that a restart does not make a failing
// backup look new. Without one, it returns the present time.
func (s *Service) lastStoredMs(ctx context.Context, own uuid.UUID) int64 {
	ctx, cancel := context.WithTimeout(ctx, lookInterval)
	defer cancel()
	stored, _ := backup.ReadStored(ctx, s.Tiered.Store(), own) // the round reports an error
	return cmp.Or(stored.Latest.LastCompleteMs(), s.Clock.NowMs())
}

func (s *Service) uploadUnlessRestoring(ctx context.Context) error {
	select {
	case s.restoring <- struct{}{}:
		defer func() { <-s.restoring }()
	case <-ctx.Done():
		return ctx.Err()
	}
	return s.upload(ctx)
}

// uploadWhole repeats the round while it is copying topics that take longer than one. The caller holds the
// token.
func (s *Service) uploadWhole(ctx context.Context) error {
	for {
		before := s.copying.bytes.Load()
		err := s.upload(ctx)
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded) || s.copying.bytes.Load() == before:
			return retry(ctx, s.upload)
		}
	}
}

// upload stores the state, unless the store has it. The caller holds the token. A part that cannot be read
// fails the whole, because a restore would take its absence for a deletion.
func (s *Service) upload(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, uploadTimeout)
	defer cancel()
	// The time precedes the metadata, so that a topic which the state lacks has only later uploads.
	nowMs := s.Clock.NowMs()
	// A broker that is cut off from the controller stops here, and does not store its old metadata as new.
	if err := s.Tiered.Renew(ctx); err != nil {
		return err
	}
	image, claim, store := s.Image(), s.Tiered.Claim(), s.Tiered.Store()
	own := tier.Generation(image)
	stored, err := backup.ReadStored(ctx, store, own)
	if err != nil {
		return err
	}
	state := stateOf(image)
	state.TakenMs = max(nowMs, stored.TakenMs()+1) // the previous uploader's clock may be ahead
	state.History = claim.History
	state.Defaults = topicDefaults(s.Config())
	state.NoteDeletions(stored.Latest, stored.Key, time.UnixMilli(nowMs), time.Duration(s.Config().Remote().DeleteGraceMs)*time.Millisecond)
	previous := stored.Latest
	if previous.History != state.History {
		previous = &backup.State{}
	}
	kafka, err := s.Client(ctx)
	if err != nil {
		return err
	}
	defer kafka.Close()
	admin := kadm.NewClient(kafka)
	addOffsets(ctx, admin, state.Topics, previous.Topics)
	state.Groups, err = readGroups(ctx, admin, previous.Groups)
	if err != nil {
		return fmt.Errorf("read the offsets of groups: %w", err)
	}
	if err := s.addSchemas(ctx, own, &state, previous); err != nil {
		return fmt.Errorf("copy the schemas: %w", err)
	}
	behind, err := s.addCopies(ctx, admin, image, stored, &state)
	if anyBehind(&state) {
		state.CompleteMs = cmp.Or(stored.Latest.LastCompleteMs(), state.TakenMs)
	}
	if err != nil || stored.Has(state) {
		return cmp.Or(err, behind)
	}
	if claim.Held { // first, or a successor could take this state for a whole one
		err = backup.Restoring.Set(ctx, store, own, "")
	}
	if err == nil {
		err = backup.PutState(ctx, store, own, state)
	}
	if err != nil {
		return err
	}
	return cmp.Or(backup.Prune(ctx, store, own, state.Deleted), behind)
}

// addSchemas names the schemas of the previous state if they are current and still in the store, and
// otherwise stores them.
func (s *Service) addSchemas(ctx context.Context, own uuid.UUID, state, previous *backup.State) error {
	head, err := s.Schemas.Head(ctx)
	if err != nil || head.End == 0 {
		return err
	}
	state.SchemasAt = backup.SchemasVersion{Topic: head.Topic, End: head.End}
	if state.SchemasAt == previous.SchemasAt {
		state.Schemas = previous.Schemas
		if exists, err := backup.Exists(ctx, s.Tiered.Store(), previous.Schemas); exists || err != nil {
			return err
		}
	}
	records, err := readSchemas(ctx, s.Schemas, head)
	if err == nil {
		state.Schemas, err = backup.PutSchemas(ctx, s.Tiered.Store(), own, state.TakenMs, records)
	}
	return err
}
