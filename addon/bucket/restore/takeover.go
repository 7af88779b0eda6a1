package restore

// The steps that change who writes to the store, and whether it may delete there.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/restore/plan"
	"sluice/addon/bucket/term"
	"sluice/addon/bucket/tier"
	"sluice/addon/bucket/tier/ownership"
	"sluice/protocol/ext/keep"
)

var errStillWriting = errors.New("another cluster has written to the store during this command: stop its brokers, and run the command again. " +
	"To try a restore while it runs, use `sluice serve --drill URL`")

// checkOwner returns nil if the cluster may write to the store, or else why not. It waits for the catalog.
func (s *Service) checkOwner(ctx context.Context) error {
	return retryStep(ctx, func(ctx context.Context) error {
		err := s.Tiered.CheckOwner(ctx)
		if mayNotWrite(err) {
			return refusal{err}
		}
		return err
	})
}

// follow begins a term after the one that the command has based its report on, unless that has ended. The
// fork, if not nil, is stored first, because the term names it.
func (s *Service) follow(ctx context.Context, seen term.Term, fork *backup.Fork, hold bool) (err error) {
	history := seen.History
	if fork != nil {
		history, err = backup.PutFork(ctx, s.Tiered.Store(), tier.Generation(s.Image()), s.Clock.NowMs(), *fork)
	}
	if err != nil {
		return err
	}
	return s.amend(ctx, ownership.Follow(seen.ID, history, hold))
}

func (s *Service) amend(ctx context.Context, r ownership.Request) error {
	return retryStep(ctx, func(ctx context.Context) error {
		switch err := s.Tiered.Amend(ctx, r); {
		case tier.IsFenced(err) && r.Succeeds != nil:
			return refusal{errStillWriting}
		case tier.IsFenced(err), errors.Is(err, tier.ErrNoClaims):
			return refusal{err}
		default:
			return err
		}
	})
}

// takeOwnership makes the cluster the store's writer before the restore adds anything.
func (r *run) takeOwnership(ctx context.Context) error {
	switch r.Ownership() {
	case plan.LeaveStore:
		return nil
	case plan.CheckOwner:
		return r.checkOwner(ctx)
	case plan.TakeStore:
		return r.takeStore(ctx)
	case plan.RegainEmpty:
		return r.regainOwnership(ctx, r.fence, nil)
	case plan.RegainBehind:
		store, own := r.Tiered.Store(), tier.Generation(r.Image())
		// The cluster's states are whole, although it is about to be held like one whose restore has only begun.
		if err := backup.Restored.Set(ctx, store, own, ""); err != nil {
			return err
		}
		if err := r.record.Put(ctx, store, own); err != nil {
			return err
		}
	}
	return r.regainOwnership(ctx, r.fence, r.Store)
}

// takeStore begins a term for the restored history, if it needs one. A cluster that restores another's
// records deletes none until the operator confirms.
func (r *run) takeStore(ctx context.Context) error {
	err := r.checkOwner(ctx)
	fenced, _ := errors.AsType[*tier.FencedError](err)
	if err != nil && fenced == nil {
		return err
	}
	var fork *backup.Fork
	if f, needed := r.Store.Fork(r.hasTopicPrefix()); needed {
		fork = &f
	}
	decision := ownership.Restore{
		Fenced: fenced != nil, Empty: fenced != nil && fenced.Empty, Forks: fork != nil,
		StateFromOther: r.Store.Source != nil && !r.OwnState,
	}.Plan()
	if decision.Refuse {
		return err
	}
	if !decision.BeginTerm {
		return nil
	}
	if last := r.Store.Newest; fenced != nil && last.Number > 0 {
		r.Report.Notes = append(r.Report.Notes, fmt.Sprintf("the cluster that last used the store, at %s, can no longer write there. If it still runs and should, "+
			"stop this one and run `sluice restore --take-over` on it", time.UnixMilli(last.BeganMs).UTC().Format(time.RFC3339)))
	}
	return r.follow(ctx, r.Store.Newest, fork, decision.Hold)
}

// takeOver lets a fenced cluster, or one whose store was emptied, write again with its own records. The
// segments that it does not know stay in the store, where only a restore of an earlier state finds them.
func (s *Service) takeOver(ctx context.Context, request backup.Request) (*backup.Report, error) {
	report, store := backup.NewReport(), s.Tiered.Store()
	if err := s.createCatalog(ctx); err != nil {
		return nil, err
	}
	switch err := s.checkOwner(ctx); {
	case err == nil:
		report.Notes = append(report.Notes, "this cluster already writes to the store")
		if request.DryRun {
			return report, nil
		}
		return report, s.backUpWhole(ctx, settled{}) // an earlier run may have ended before that
	case !mayNotWrite(err):
		return nil, err
	}
	newest, err := term.Newest(ctx, store)
	if err != nil {
		return nil, err
	}
	own, err := s.ownSegments(ctx, false)
	if err != nil {
		return nil, err
	}
	lost := &lostOwnership{newest, ownership.TakeOver{Catalog: own}}
	if err := s.compareHistories(ctx, lost, report); err != nil {
		return nil, err
	}
	other, err := s.reportOtherState(ctx, report, newest)
	if err != nil {
		return nil, err
	}
	if report.Refuse(request) || request.DryRun {
		return report, nil
	}
	if other != nil {
		if err := s.skipIDs(ctx, other.NextProducerID); err != nil {
			return nil, err
		}
	}
	if err := s.regainOwnership(ctx, lost, nil); err != nil {
		return nil, err
	}
	if err := s.backUpWhole(ctx, settled{}); err != nil {
		return nil, fmt.Errorf("the cluster has taken the store over, but its state could not be uploaded: %w", err)
	}
	report.Unconfirmed = true
	return report, nil
}

// reportOtherState names the state that later restores will no longer use by default, and returns it.
// That is nil if the store has no term that can be read.
func (s *Service) reportOtherState(ctx context.Context, report *backup.Report, newest term.Term) (other *backup.State, _ error) {
	if newest.Generation.IsZero() {
		return other, nil
	}
	stored, err := backup.ReadStored(ctx, s.Tiered.Store(), newest.Generation)
	if stored.Key != "" {
		report.Harm(fmt.Sprintf("what the other writer has changed in topics, users, schemas and offsets. "+
			"A restore with --state %s brings back its history", stored.Key))
	}
	return stored.Latest, err
}

// confirm ends the hold. From then on the cluster applies retention to the store, and a later restore
// prefers its states to those of its predecessors.
func (s *Service) confirm(ctx context.Context, request backup.Request) (*backup.Report, error) {
	report, store, own := backup.NewReport(), s.Tiered.Store(), tier.Generation(s.Image())
	if own.IsZero() {
		return nil, errors.New("this cluster has neither been restored nor used the store: run `sluice restore` first")
	}
	if err := s.checkOwner(ctx); err != nil {
		return nil, err
	}
	if !s.Tiered.Claim().Held {
		report.Notes = append(report.Notes, "no restore waits for a confirmation")
		return report, nil
	}
	survey, err := backup.Take(ctx, store, backup.Query{Own: own})
	if err != nil && !errors.Is(err, backup.ErrEmpty) {
		return nil, err
	}
	if err == nil {
		view := plan.View{Store: survey, OwnState: survey.Source != nil && survey.Source.Generation == own, Live: new(stateOf(s.Image())), NowMs: s.Clock.NowMs()}
		view.Confirm(report, func(topic string) keep.Rule { return s.Config().Retention(s.Image(), topic) })
	}
	report.Unconfirmed = true
	if report.Refuse(request) || request.DryRun {
		return report, nil
	}
	// The mark makes a later restore use this cluster's own state, so there must be one.
	if err := s.backUpWhole(ctx, settled{}); err != nil {
		return nil, fmt.Errorf("the cluster's state could not be uploaded: %w", err)
	}
	if err := backup.Restored.Set(ctx, store, own, ""); err != nil {
		return nil, err
	}
	report.Unconfirmed = false
	if survey != nil {
		report.Leftovers = survey.Leftovers
	}
	return report, s.amend(ctx, ownership.Confirm())
}
