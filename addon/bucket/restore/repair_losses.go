package restore

// The restore of the groups and schemas whose internal topics have lost records, in a cluster that has the rest.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/restore/plan"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/logread"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

// surveyInternalTopics sets Lost.
func (r *run) surveyInternalTopics(ctx context.Context) error {
	if !r.ChecksLosses() {
		return nil
	}
	logs := r.checkInternalLogs(ctx, r.Image(), r.Store.State)
	logs.Behind = r.Age == plan.Behind
	if r.Age != plan.Fresh { // a new cluster gets its groups with their topics
		if err := r.findLostGroups(ctx, logs); err != nil {
			return fmt.Errorf("compare the groups with the store: %w", err)
		}
	}
	if err := r.findLostSchemas(ctx, logs); err != nil {
		return fmt.Errorf("compare the schemas with the store: %w", err)
	}
	return nil
}

func (r *run) findLostGroups(ctx context.Context, logs plan.InternalLogs) error {
	view := logs.CompareGroups(nil)
	view.Stored = nil
	live := map[string]backup.Group{}
	for _, g := range logs.State.Groups {
		switch status := logs.OfGroup(g); {
		case status == plan.LogUnknown:
			r.Lost.UncheckedGroups = append(r.Lost.UncheckedGroups, g.Name)
		case status == plan.LogTruncated || logs.State.Lost.HasGroup(g.Name):
			found, err := r.liveGroup(ctx, g)
			if err != nil {
				return fmt.Errorf("group %s: %w", g.Name, err)
			}
			view.Stored = append(view.Stored, g)
			if len(found.Offsets) > 0 {
				live[g.Name] = found
			}
		}
	}
	view.Live = slices.Collect(maps.Values(live))
	merged, _ := view.Merge()
	for _, g := range merged {
		g.Offsets = plan.Ahead(g.Offsets, live[g.Name].Offsets)
		if len(g.Offsets) > 0 {
			r.Lost.Groups = append(r.Lost.Groups, g)
		}
	}
	return nil
}

func (r *run) liveGroup(ctx context.Context, g backup.Group) (found backup.Group, _ error) {
	if _, exists := r.Image().Topic(owntopic.Offsets); !exists { // a request would create it
		return found, nil
	}
	err := retryStep(ctx, func(ctx context.Context) (err error) {
		found, err = readGroup(ctx, kadm.NewClient(r.kafka), g)
		return refuseIfFinal(err)
	})
	return found, err
}

func (r *run) findLostSchemas(ctx context.Context, logs plan.InternalLogs) error {
	state := logs.State
	if len(r.Store.Schemas) == 0 { // it has none, or has reported their object as damaged
		return nil
	}
	loss, known := logs.SchemaLoss()
	if r.Age == plan.Behind || r.Age == plan.Fresh {
		loss = logs.SchemasAfter(r.Base)
	}
	if t, exists := logs.Topic(owntopic.Schemas); !known || exists && t.Partitions[0].Leader == metadata.NoBroker {
		r.Lost.UncheckedSchemas = true
		return nil
	}
	if loss.Key == "" {
		return nil
	}
	var merged plan.Merged
	var appends []backup.SchemaRecord
	err := retryStep(ctx, func(ctx context.Context) error {
		head, err := r.Schemas.Head(ctx)
		if err == nil {
			merged, appends, err = r.mergeSchemas(ctx, head, loss)
		}
		if errors.Is(err, backup.ErrDamaged) && loss.Key != state.Schemas { // the state's own have them too
			loss.Key = state.Schemas
		}
		return err
	})
	if err != nil || len(appends)+len(merged.Conflicts) == 0 {
		return err
	}
	r.schemaLoss = loss
	r.Lost.Schemas, r.Lost.SchemaAppends = merged, len(appends)
	return nil
}

// lostGroups restores the offsets that the internal topics have lost.
func (r *run) lostGroups(ctx context.Context) error {
	if len(r.Lost.Groups) == 0 {
		return nil
	}
	r.progress("restoring the offsets of groups")
	var limits plan.GroupLimits
	known := r.attempt(ctx, "groups", func(ctx context.Context) (err error) {
		limits, err = r.readGroupLimits(ctx)
		return err
	})
	if !known {
		return ctx.Err()
	}
	r.settled.groups = map[string]bool{}
	for _, g := range r.Lost.Groups {
		r.settled.groups[g.Name] = r.attempt(ctx, "group "+g.Name, func(ctx context.Context) error { return r.raise(ctx, g, limits) })
	}
	r.noteRewind(limits.Rewound, r.settled.groups)
	return ctx.Err()
}

var errUnanswered = errors.New("the leader of a partition does not respond")

func (r *run) readGroupLimits(ctx context.Context) (l plan.GroupLimits, err error) {
	image, state := r.Image(), r.Store.State
	topics := topicsOf(state, image)
	led := ledPartitions(topics)
	l.Starts = r.listOffsets(ctx, led, logread.Earliest)
	l.Ends = r.listOffsets(ctx, led, logread.Latest)
	answered := len(l.Starts) == len(led) && len(l.Ends) == len(led)
	surviving := func(ends map[uuid.UUID][]backup.LogEnd) partitionOffsets {
		offsets := r.surviving(ctx, topics, ends)
		answered = answered && !slices.ContainsFunc(led, func(p ledPartition) bool {
			_, known := offsets[p.key()]
			return !known && int(p.index) < len(ends[p.topic.ID])
		})
		return offsets
	}
	l.Topic = func(name string) (*metadata.Topic, bool) { return r.Image().Topic(name) } // one may be deleted between attempts
	l.StoredEnds = state.EndsOfGroups()
	l.Surviving = surviving(l.StoredEnds)
	l.Rewound, err = r.rewind(ctx, surviving)
	if err == nil && !answered {
		err = errUnanswered
	}
	return l, err
}

// raise gives a group the offsets that it lacks or has lower.
func (r *run) raise(ctx context.Context, g backup.Group, limits plan.GroupLimits) error {
	admin := kadm.NewClient(r.kafka)
	wanted, err := limits.Fit(g)
	if err != nil {
		return refusal{err}
	}
	live, err := readGroup(ctx, admin, g)
	if err != nil {
		return err
	}
	g.Offsets = plan.Ahead(wanted, live.Offsets)
	err = refuseIfActive(setOffsets(ctx, admin, g))
	if errors.Is(err, errHasMembers) && len(plan.Lacking(wanted, live.Offsets)) == 0 {
		r.Report.Note("group %s has members, and continues from earlier offsets than the store has", g.Name)
		return nil
	}
	return err
}
