package restore

// A restore that names a topic takes back what retention or a purge has deleted within the grace period. The
// segments are still in the catalog, so every replica only moves its log start offset back. It does so while
// the partition has no leader, since a follower would otherwise take over its leader's offset again.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"sluice/internal/addon/bucket/backup"
	"sluice/internal/addon/bucket/catalog"
	"sluice/internal/addon/bucket/grace"
	"sluice/internal/addon/bucket/restore/logplan"
	"sluice/internal/addon/bucket/tier"
	"sluice/internal/base/units"
	"sluice/replication/metadata"
)

// An undeletion is the plan for one partition.
type undeletion struct {
	logplan.Undeletion
	// undone is the partition's grace record without the deletions that the plan takes back.
	undone grace.Record
}

// findUndeletions adds to the report what a restore of some topics takes back. It changes nothing. A topic
// that lacks anything else only gets that, so that the repair of a loss never brings back purged records.
func (r *run) findUndeletions(ctx context.Context) error {
	if !r.survey.Selection.Newest() || r.survey.Selection.Whole() || r.Tiered.ReadOnly() {
		return nil
	}
	r.undeleted = map[*backup.Recoverable][]*backup.Head{}
	known := r.Tiered.ReadCatalog(ctx)
	for _, t := range r.survey.Topics {
		lacksMore := func(v *view) bool {
			f := v.Assess()
			return f.Relation != logplan.Holds || f.Abort || known.Lacks(v.head.Segments, f.Best.Log.StartOffset, f.Best.Log.LocalStartOffset)
		}
		if !slices.ContainsFunc(r.look(ctx, allHeads(t)...), lacksMore) {
			if err := r.findUndeletionsOf(ctx, t); err != nil {
				return fmt.Errorf("look for the deleted records of topic %s: %w", t.Name, err)
			}
		}
	}
	return nil
}

func (r *run) findUndeletionsOf(ctx context.Context, t *backup.Recoverable) error {
	var heads []*backup.Head // without records: the catalog decides here, not the survey
	for index := range t.Partitions {
		heads = append(heads, &backup.Head{Topic: t, Index: index})
	}
	var offsets, expired int64
	for _, v := range r.look(ctx, heads...) {
		u, err := r.planUndeletion(ctx, v)
		if err != nil {
			return err
		}
		expired += u.Expired
		if len(u.Spans) == 0 {
			continue
		}
		offsets += u.OffsetsBelow(math.MaxInt64)
		promised := &r.report.Topics[slices.IndexFunc(r.report.Topics, func(p backup.TopicReport) bool { return p.Name == t.Name })]
		promised.Offsets += u.OffsetsBelow(cmp.Or(t.Heads[v.head.Index], v.head).StartOffset)
		r.undeleted[t] = append(r.undeleted[t], v.head)
		r.report.Losses = slices.DeleteFunc(r.report.Losses, func(loss string) bool { return loss == t.Heads[v.head.Index].DeletionLoss() })
		for _, span := range u.Spans {
			if span.Segment == nil {
				r.report.Losses = append(r.report.Losses, fmt.Sprintf("%s: offsets %d to %d were deleted before their upload, and consumers skip them", v.head.Name(), span.From, span.To-1))
			}
		}
	}
	r.report.Undeleted += offsets
	r.report.ExpiredAgain += expired
	if offsets > 0 {
		r.report.DeletedRecords = slices.DeleteFunc(r.report.DeletedRecords, func(d backup.DeletedRecords) bool { return d.Topic == t.Name && !r.view.DryRun })
		r.report.Notes = append(r.report.Notes, fmt.Sprintf("topic %s gets back %s, which retention or a purge had deleted",
			t.Name, units.Count(offsets, "offset")))
	}
	if expired > 0 {
		r.report.Notes = append(r.report.Notes, fmt.Sprintf("topic %s does not get back %s, which its retention would delete again: "+
			"raise the retention, and restore again", t.Name, units.Count(expired, "offset")))
	}
	return nil
}

// planUndeletion plans from the replica that has deleted most, so that it completes an interrupted undeletion.
func (r *run) planUndeletion(ctx context.Context, v *view) (u undeletion, _ error) {
	best := v.Assess().Best.Log
	key, topic := catalog.Key{TopicID: v.head.Topic.ID, Index: v.head.Index}, r.Tiered.TopicConfig(v.head.Topic.Name)
	graceMs := r.Config().Remote().DeleteGraceMs
	if best == nil || !topic.Log.Tiered || topic.Remote.DeleteAtOnce || graceMs <= 0 {
		return u, nil
	}
	l, remote := *best, r.Tiered.Remote(key)
	for _, replica := range v.Replicas {
		if replica.Log != nil && replica.Log.StartOffset <= l.EndOffset {
			l.StartOffset = max(l.StartOffset, replica.Log.StartOffset)
		}
	}
	if len(remote.Segments) == 0 || remote.Segments[0].StartOffset >= l.StartOffset {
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
	keep := logplan.Retention{Ms: -1, Bytes: -1, NowMs: r.Clock.NowMs()}
	if topic.Log.Delete {
		keep.Ms, keep.Bytes = topic.Log.RetentionMs, topic.Log.RetentionBytes
	}
	u.Undeletion = logplan.Undelete(&l, remote, from, keep)
	if len(u.Spans) > 0 {
		u.undone = stored.Undo(u.Spans[0].From)
	}
	return u, nil
}

// undelete carries out what findUndeletions has found for a topic.
func (r *run) undelete(ctx context.Context, t *backup.Recoverable) error {
	for _, h := range r.undeleted[t] {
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
		case v.earlierRelease.Load():
			return refusal{errors.New("its deleted records can come back once all its brokers are upgraded")}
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
	key := catalog.Key{TopicID: h.Topic.ID, Index: h.Index}
	if err := backup.PutGrace(ctx, r.Tiered.Store(), tier.Generation(r.Image()), key, u.undone); err != nil {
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
