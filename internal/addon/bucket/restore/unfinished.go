package restore

// A deleted topic counts as deleted until a restore has completed it, or its grace period has ended. Otherwise
// a state with its empty partitions would hide the one from which a repeated restore must go on.

import (
	"context"
	"fmt"
	"slices"

	"go.uber.org/zap"

	"sluice/internal/addon/bucket/backup"
	"sluice/internal/addon/bucket/tier"
	"sluice/protocol/uuid"
)

func (s *Service) undeletions() backup.Undeletions {
	return backup.Undeletions{Store: s.Tiered.Store(), Generation: tier.Generation(s.Image())}
}

// marksUndeletions is false for a repair, which has its own marks and brings back no deleted topic.
func (r *run) marksUndeletions() bool { return !r.Request.Repair && !r.ReadOnly }

// beginUndeletions only logs a failure, because a full store must still be able to bring a topic back.
func (r *run) beginUndeletions(ctx context.Context) error {
	if !r.marksUndeletions() || r.Request.Whole() {
		return nil
	}
	for _, t := range r.Store.Topics {
		if _, exists := r.Image().TopicByID(t.ID); exists {
			continue
		}
		if err := r.undeletions().Begin(ctx, t.ID); err != nil {
			r.Log.Warn("cannot mark the restore of a topic; after an interruption, repeat it with --state", zap.String("topic", t.Name), zap.Error(err))
		}
	}
	return nil
}

// endUndeletions returns the complete topics to the backup, even if a group has not taken its offsets: the
// applications may already use them.
func (r *run) endUndeletions(ctx context.Context) error {
	if !r.marksUndeletions() {
		return nil
	}
	_, err := r.undeletions().End(ctx, func(id uuid.UUID) bool {
		return slices.ContainsFunc(r.Store.Topics, func(t *backup.Recoverable) bool { return t.ID == id })
	})
	// The other restores find the offsets again in the state that they have used.
	if err != nil || len(r.settled.refused) == 0 || r.Request.Whole() || !r.OwnState {
		return err
	}
	if err := r.uploadWhole(ctx, r.settled); err != nil {
		r.Report.Fail("the next states may lack those offsets, so restore again with --state %s: %v", r.Store.Source.Key, err)
	}
	return nil
}

// leaveOutUnfinished must follow the reading of the state's topics, because a mark precedes its topic.
func (s *Service) leaveOutUnfinished(ctx context.Context, state, latest *backup.State) error {
	marked, err := s.undeletions().End(ctx, latest.Lacks)
	state.Topics = slices.DeleteFunc(state.Topics, func(t backup.Topic) bool { return slices.Contains(marked, t.ID) })
	return err
}

// unfinished returns the marked topics that exist.
func (s *Service) unfinished(ctx context.Context) (names []string, _ error) {
	marked, err := s.undeletions().List(ctx)
	for _, id := range marked {
		if t, exists := s.Image().TopicByID(id); exists {
			names = append(names, t.Name)
		}
	}
	slices.Sort(names)
	return names, err
}

// unfinishedError tells the operator which topics a state leaves out. It is nil if there are none.
func (s *Service) unfinishedError(ctx context.Context, state *backup.State) error {
	if len(state.Deleted) == 0 { // spares an idle cluster the request
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookInterval)
	defer cancel()
	names, err := s.unfinished(ctx)
	if len(names) == 0 {
		return err
	}
	return fmt.Errorf("the restore of %s has not finished, so the backup has none of the later changes: run `sluice recover`", backup.Some(names))
}
