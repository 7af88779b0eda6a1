package restore

// A deleted topic counts as deleted until a restore has completed it, or its grace period has ended. Otherwise
// a state with its empty partitions would hide the one from which a repeated restore must go on.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"go.uber.org/zap"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/tier"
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
	if err := r.backUpWhole(ctx, r.settled); err != nil {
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

// checkNotOverwritten returns errWritten if clients have written to the empty log of an interrupted
// restore, and those records are uploaded. The store's latest history then equals the log, so the
// restore would succeed without the deleted topic's records.
func (r *run) checkNotOverwritten(ctx context.Context, t *backup.Recoverable) error {
	i := slices.IndexFunc(r.Store.State.Topics, func(stored backup.Topic) bool { return stored.ID == t.ID })
	if i < 0 {
		return nil
	}
	stored := r.Store.State.Topics[i]
	for _, index := range slices.Sorted(maps.Keys(t.Heads)) {
		overwrites := func(e catalog.Epoch) bool {
			return int32(e.Epoch) >= stored.LeaderEpoch+epochMargin && e.StartOffset < stored.UploadedEnds[index]
		}
		if !slices.ContainsFunc(t.Heads[index].Epochs, overwrites) {
			continue
		}
		// After a complete restore to an earlier time, clients reuse those offsets on purpose.
		if names, err := r.unfinished(ctx); !slices.Contains(names, t.Name) {
			return err
		}
		return fmt.Errorf("partition %d: %w", index, errWritten)
	}
	return nil
}

// withRemedy adds the next step to the failure of a topic that clients have written to since its
// restore was interrupted. Repeating the restore cannot complete such a topic.
func (s *Service) withRemedy(ctx context.Context, topic string, failure error) error {
	if !errors.Is(failure, errWritten) {
		return failure
	}
	if names, _ := s.unfinished(ctx); !slices.Contains(names, topic) { // the failure matters more than an error here
		return failure
	}
	return fmt.Errorf("%w; to get the topic back, %s, and restore it with --at and a time just before its first deletion", failure, backup.DeletionAdvice(topic))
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
