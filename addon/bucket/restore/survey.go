package restore

// The survey fills in a plan.View. It changes nothing, and waits for no election.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"golang.org/x/sync/errgroup"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/restore/logplan"
	"sluice/addon/bucket/restore/plan"
	"sluice/addon/bucket/tier"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

// surveyStore finds the state to restore and, for a repair, the base to compare it with.
func (r *run) surveyStore(ctx context.Context) error {
	store, own, claim := r.Tiered.Store(), tier.Generation(r.Image()), r.Tiered.Claim()
	var standing plan.Standing
	if r.Request.Repair {
		restored, restoredErr := backup.Restored.Has(ctx, store, own)
		record, recordErr := backup.ReadRepair(ctx, store, own)
		if err := cmp.Or(restoredErr, recordErr); err != nil {
			return err
		}
		standing = plan.Standing{Fenced: r.fence != nil, Claimed: claim.Number > 0, Held: claim.Held, Restored: restored, Record: record}
	}
	query, err := standing.Query(r.Request, own)
	if err != nil {
		return err
	}
	if r.Request.Verify { // which checks all that a new cluster would get
		query.Unfinished = r.Tiered.SegmentIDs(func(c *catalog.Segment) bool { return c.State == catalog.Copying })
	} else {
		query.Cuts = cutsIn(r.Image())
		query.Abandoned = r.Tiered.SegmentIDs(func(c *catalog.Segment) bool { return c.Abandoned })
	}
	r.Store, err = backup.Take(ctx, store, query)
	if errors.Is(err, backup.ErrEmpty) && r.Request.Repair {
		r.Store = &backup.Survey{State: &backup.State{}}
	} else if err != nil {
		return err
	}
	r.OwnState = r.Store.Source != nil && r.Store.Source.Generation == own
	if !r.Request.Repair {
		return nil
	}
	r.Fenced = standing.Fenced
	r.Age = standing.Age(r.OwnState)
	if r.Age == plan.Current { // otherwise the repair completes every topic
		r.Report.Unfinished, err = r.unfinished(ctx)
		if err != nil {
			return err
		}
	}
	r.record = backup.Repair{Term: claim.Number}
	if standing.Resumes() {
		r.record = *standing.Record
	}
	return r.readBase(ctx, own)
}

func (r *run) readBase(ctx context.Context, own uuid.UUID) (err error) {
	r.Base = &backup.State{}
	switch {
	case r.Age == plan.Fresh: // it may have deleted a topic since its restore began
		var stored backup.Stored
		stored, err = backup.ReadStored(ctx, r.Tiered.Store(), own)
		r.Base.Deleted = stored.Latest.Deleted
	case r.Age == plan.Behind && r.Store.Source != nil:
		r.record.State = r.Store.Source.Key
		r.Base, err = backup.StateOfTerm(ctx, r.Tiered.Store(), own, r.record.Term)
	}
	return err
}

// surveyCluster reads the metadata last, or a topic that is deleted meanwhile would seem to lack records.
func (r *run) surveyCluster(ctx context.Context) error {
	r.ReadOnly = r.Tiered.ReadOnly()
	if r.Age != plan.Current { // otherwise no topic comes back
		r.awaitBrokers(ctx)
	}
	if err := r.surveyPartitions(ctx); err != nil {
		return err
	}
	if err := r.surveyInternalTopics(ctx); err != nil {
		return err
	}
	image := r.Image()
	r.Live = new(stateOf(image))
	r.Running = int16(len(image.ActiveBrokers()))
	r.Unregistered = r.unregisteredBrokers()
	r.Authorizer = r.Config().AuthorizerClassName != ""
	r.Defaults = r.defaultsAfter
	r.NowMs = r.Clock.NowMs()
	return nil
}

func (s *Service) unregisteredBrokers() int {
	if !tier.Generation(s.Image()).IsZero() {
		return 0
	}
	return s.Config().ChosenFor(catalog.Topic).Factor - len(slices.Collect(s.Image().Brokers()))
}

// awaitBrokers gives the brokers that are starting a moment, so that no topic gets fewer replicas for that.
func (s *Service) awaitBrokers(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, brokerGrace)
	defer cancel()
	_ = retryStep(ctx, func(context.Context) error { // the plan names those that are still missing
		expected := tier.Generation(s.Image()).IsZero() && s.Image().UsableBrokers() < s.Config().ExpectedBrokers()
		if expected || s.unregisteredBrokers() > 0 || slices.ContainsFunc(slices.Collect(s.Image().Brokers()), func(b *metadata.Broker) bool { return b.Fenced }) {
			return errPending
		}
		return nil
	})
}

// surveyPartitions reads in this order, so that no upload or deletion in between looks like a loss:
//
//  1. The catalog, whose copies were finished before the listing.
//  2. The store.
//  3. The logs, whose start offsets move before a segment is deleted.
func (r *run) surveyPartitions(ctx context.Context) error {
	var listed *tier.Catalog // nil if the plan does not depend on it
	if r.Request.Repair || r.Undeletes() {
		listed = new(r.Tiered.ReadCatalog(ctx))
	}
	harmed, err := r.findLostObjects(ctx)
	if err != nil {
		return err
	}
	var views []*view
	heads := r.headsOfCluster()
	// A leader that has just been elected, or has just failed, does not respond.
	err = retryStep(ctx, func(context.Context) error {
		views = r.look(ctx, heads...) // the last attempt must be whole too
		for _, v := range views {
			needed := harmed[keyOf(v.head)] != nil || !r.Request.At.IsZero()
			if p := v.describe(); needed && !p.Offline && !p.Led() {
				return fmt.Errorf("the leader of %s does not respond", v.head.Name())
			}
		}
		return nil
	})
	if err != nil && len(harmed) > 0 { // otherwise the plan fails only that topic
		return fmt.Errorf("the store has lost segments, and %w", err)
	}
	partitions := make([]plan.Partition, len(views))
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(backup.Parallel)
	for i, v := range views {
		all.Go(func() (err error) {
			partitions[i], err = r.surveyPartition(ctx, v, listed)
			if err != nil {
				return fmt.Errorf("compare %s with the store: %w", v.head.Name(), err)
			}
			return nil
		})
	}
	if err := all.Wait(); err != nil {
		return err
	}
	r.Partitions = map[uuid.UUID][]plan.Partition{}
	for _, p := range partitions {
		p.Copies = harmed[keyOf(p.Head)]
		r.Partitions[p.Head.Topic.ID] = append(r.Partitions[p.Head.Topic.ID], p)
	}
	return nil
}

func keyOf(h *backup.Head) topicpartition.Key {
	return topicpartition.Key{TopicID: h.Topic.ID, Index: h.Index}
}

// headsOfCluster returns a head for each partition of the selected topics that exist.
func (r *run) headsOfCluster() (heads []*backup.Head) {
	stored := map[uuid.UUID]*backup.Recoverable{}
	for _, t := range r.Store.Topics {
		stored[t.ID] = t
		maps.DeleteFunc(t.Heads, func(index int32, _ *backup.Head) bool { return r.fence.diverged(t.Name, t.ID, index) })
	}
	for live := range r.Image().Topics() {
		// A repair also looks for the topics of which the store has lost everything.
		if stored[live.ID] == nil && (!r.Request.Repair || owntopic.Is(live.Name)) {
			continue
		}
		t := cmp.Or(stored[live.ID], &backup.Recoverable{Name: live.Name, ID: live.ID})
		for index := range int32(len(live.Partitions)) {
			heads = append(heads, cmp.Or(t.Heads[index], &backup.Head{Topic: t, Index: index}))
		}
	}
	return heads
}

func (v *view) describe() plan.Partition {
	return plan.Partition{Finding: v.Assess(), Head: v.head, Stored: v.head.Topic.Heads[v.head.Index] != nil, Offline: v.Leader == metadata.NoBroker}
}

func (r *run) surveyPartition(ctx context.Context, v *view, listed *tier.Catalog) (_ plan.Partition, err error) {
	var u undeletion
	switch {
	case r.Request.Repair: // a restore compares when it reaches the partition, and fails only that topic
		err = r.compareContent(ctx, v)
	case r.Undeletes():
		u, err = r.planUndeletion(ctx, v)
	}
	p := v.describe()
	p.Undeletion = u.Undeletion
	p.Mirrored = v.Mirrored
	p.Cut = r.wasCut(v.head)
	p.Unretired = r.unretired(v.head)
	p.Unlisted = listed != nil && p.Relation == logplan.Holds && listed.Lacks(v.head, p.Best.Log.StartOffset, p.Best.Log.LocalStartOffset)
	return p, err
}
