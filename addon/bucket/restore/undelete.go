package restore

// A restore that names a topic takes back what retention or a purge has deleted within the grace period. The
// segments are still in the catalog, so every replica only moves its log start offset back. It does so while
// the partition has no leader, since a follower would otherwise take over its leader's offset again.

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/grace"
	"sluice/addon/bucket/restore/logplan"
	"sluice/addon/bucket/tier"
	"sluice/replication/metadata"
)

// An undeletion is the plan for one partition.
type undeletion struct {
	logplan.Undeletion
	// undone is the partition's grace record without the deletions that the plan takes back.
	undone grace.Record
}

func (r *run) planUndeletion(ctx context.Context, v *view) (u undeletion, _ error) {
	l := v.MostDeleted()
	key, topic := keyOf(v.head), r.Tiered.TopicConfig(v.head.Topic.Name)
	graceMs := r.Config().Remote().DeleteGraceMs
	if l == nil || !topic.Log.Tiered || topic.Remote.DeleteAtOnce || graceMs <= 0 {
		return u, nil
	}
	remote := r.Tiered.Remote(key)
	if all := remote.All(); len(all) == 0 || all[0].StartOffset >= l.StartOffset {
		return u, nil
	}
	stored, found, err := backup.ReadGrace(ctx, r.Tiered.Store(), tier.Generation(r.Image()), key)
	if err != nil {
		return u, err
	}
	if !found {
		stored.LogStartOffset = tier.FirstDeleted(remote, l.StartOffset)
	}
	// The leader may not have stored its latest deletion yet.
	from, _, undoable := stored.Update(grace.View{GraceMs: graceMs, LogStartOffset: l.StartOffset}).Undoable()
	if !undoable {
		return u, nil
	}
	keep := logplan.Retention{Rule: topic.Log.Rule, Bytes: -1, NowMs: r.Clock.NowMs(), Queued: v.head.Topic.Queued}
	if topic.Log.Delete {
		keep.Bytes = topic.Log.RetentionBytes
	}
	u.Undeletion = logplan.Undelete(l, remote, stored, from, keep)
	if len(u.Spans) > 0 {
		u.undone = stored.Undo(u.Spans[0].From)
	}
	return u, nil
}

// undelete carries out the plan's undeletions in a topic.
func (r *run) undelete(ctx context.Context, t *backup.Recoverable) error {
	for _, index := range r.Undelete[t] {
		h := &backup.Head{Topic: t, Index: index} // without records: the catalog decides here, not the survey
		var offline bool
		err := retryStep(ctx, func(ctx context.Context) error { return r.undeleteStep(ctx, h, &offline) })
		if offline { // also if the caller has gone
			err = cmp.Or(err, retryStep(context.WithoutCancel(ctx), func(ctx context.Context) error { return r.awaitLeader(ctx, h) }))
		}
		if err != nil {
			return fmt.Errorf("partition %d: %w", h.Index, err)
		}
	}
	return nil
}

func (r *run) awaitLeader(ctx context.Context, h *backup.Head) error {
	for _, v := range r.look(ctx, h) {
		if l := v.Assess().Best.Log; l == nil || !l.Leads {
			return cmp.Or(r.bringOnline(ctx, h), errPending)
		}
	}
	return nil
}

// undeleteStep sets offline before it takes the leader away.
func (r *run) undeleteStep(ctx context.Context, h *backup.Head, offline *bool) error {
	views := r.look(ctx, h)
	if len(views) == 0 {
		return refusal{errors.New("it does not exist")}
	}
	v := views[0]
	for _, replica := range v.Replicas {
		switch {
		case replica.Log == nil && replica.Expected:
			return errPending
		case replica.Log == nil: // as a leader, it would delete the records again
			return refusal{fmt.Errorf("its deleted records can come back only while every replica runs: start broker %d, or move the partition off it", replica.ID)}
		}
	}
	u, err := r.planUndeletion(ctx, v)
	if err != nil || len(u.Spans) == 0 {
		return err
	}
	if v.Leader != metadata.NoBroker {
		*offline = true
		return cmp.Or(r.toController(ctx, call{Leader: &leaderCall{Topic: h.Topic.ID, Partition: h.Index}}), errPending)
	}
	for i, span := range u.Spans {
		if span.Segment == nil {
			if err := r.Tiered.FillGap(ctx, u.Spans[i-1], span.To, u.History(span.To)); err != nil {
				return err
			}
		}
	}
	// The record goes first. With the old one, the next purge of these segments would have a shorter grace period.
	if err := backup.PutGrace(ctx, r.Tiered.Store(), tier.Generation(r.Image()), keyOf(h), u.undone); err != nil {
		return err
	}
	last := u.Spans[len(u.Spans)-1]
	c := undeleteCall{Topic: h.Topic.ID, Partition: h.Index, LeaderEpoch: v.LeaderEpoch, StartOffset: u.Spans[0].From, Epochs: u.History(last.To)}
	for _, replica := range v.Replicas {
		if err := r.toBroker(ctx, replica.ID, call{Undelete: &c}); err != nil {
			return fmt.Errorf("broker %d: %w", replica.ID, err)
		}
	}
	return nil
}
