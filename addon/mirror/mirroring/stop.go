package mirroring

// The switch-over of a whole mirror or of a stage. A planned one waits for audits that find nothing missing.
// Once the decision is stored, each topic is marked as sealing, its leaders seal its partitions, and the mark
// is removed.

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"go.uber.org/zap"

	"sluice/addon/bucket/restore"
	"sluice/addon/mirror/plan"
	"sluice/addon/mirror/status"
	"sluice/internal/units"
	"sluice/protocol/ext/idepoch"
	"sluice/protocol/ext/mirror"
)

// keptFindings keeps a stop's audit small enough for every report, and for the mirror's record.
const keptFindings = 100

// stayedQuiet audits the scope. It reports whether neither this audit nor the previous one keeps the stop
// waiting, and no record has arrived in between. The audit of the settings is repeated only on request.
func (p *pass) stayedQuiet(ctx context.Context, settings bool) bool {
	if settings {
		p.memory.settings = plan.Accept(p.auditSettings(ctx), p.definition.Accepted)
	}
	result := p.auditData(ctx, p.found.problems)
	audit := result.audit.With(p.memory.settings...)
	p.memory.complete, p.memory.activeThere = result.complete, result.activeThere
	p.audit = new(audit.Limited(keptFindings))
	for _, f := range audit.Findings {
		isProblem := slices.ContainsFunc(p.found.problems, func(problem status.Problem) bool { return problem.Subject == f.Subject })
		if f.Blocks() && !isProblem {
			p.wait("%s", f)
		}
	}
	blocked := p.hurried || slices.ContainsFunc(audit.Findings, status.Finding.Blocks)
	steady, grown := p.memory.quiet.Observe(result.ends, blocked, p.o.Clock.Elapsed())
	if len(grown) > 0 {
		p.wait("the source still receives records in %s", units.Some(grown, 10))
	}
	return steady
}

// decide stores the decision to switch the scope over. What precedes that here, no later pass would repeat.
func (p *pass) decide(ctx context.Context) error {
	decision := status.Switch{AtMs: p.o.Clock.NowMs(), Forced: p.scope.Goal == mirror.Force}
	for _, f := range cmp.Or(p.audit, &status.Audit{}).Findings {
		if f.Accepted {
			decision.Accepted++
		}
	}
	var names []string
	for _, t := range p.topics {
		if p.scope.Has(t.Name) && !p.stored.hasMoved(t.Name) {
			names = append(names, t.Name)
		}
	}
	// The source may have issued schema IDs that were not copied. A mirror that has never reached its source
	// has copied nothing that uses them.
	if (decision.Forced || decision.Accepted > 0) && p.stored.Cluster != "" {
		if err := p.skipIDs(ctx, p.image.NextProducerID()); err != nil {
			return err
		}
	}
	if err := p.protectACLs(ctx, names); err != nil {
		return err
	}
	var ofGroups []status.Finding
	passed := p.stored.Behind
	if decision.Forced {
		var restored bool
		ofGroups, restored = p.settleGroups(ctx, names)
		if restored {
			passed = nil
		}
	}
	behind, err := p.leftBehind(ctx, passed)
	if err != nil {
		return err
	}
	if decision.Forced { // a planned stop has its audit
		if found := slices.Concat(p.leftEmptied(ctx, names), behind, ofGroups); len(found) > 0 {
			p.audit = new(status.Audit{AtMs: decision.AtMs}.With(found...).Limited(keptFindings))
			p.o.Log.Warn("a forced stop goes on despite findings", zap.String("mirror", p.name), zap.Stringers("findings", p.audit.Findings))
		}
	}
	if err := p.disinherit(ctx, names); err != nil {
		return err
	}
	moved, err := p.movedWith(ctx, decision)
	if err != nil {
		return err
	}
	if err := p.liftFences(ctx); err != nil {
		return err
	}
	stored, err := p.store.updateMirror(ctx, func(m *storedMirror) {
		m.Audit = p.audit
		if p.scope.Topics == nil {
			m.Switch = cmp.Or(m.Switch, &decision)
			return
		}
		all := maps.Clone(moved)
		maps.Copy(all, m.Moved)
		m.Moved = all
	})
	if err != nil {
		return err
	}
	p.stored = stored
	p.memory.quiet, p.memory.settings = plan.Quiet{}, nil
	p.o.Log.Info("mirror stops copying", zap.String("mirror", p.name), zap.Strings("only_topics", p.scope.Topics),
		zap.Bool("forced", decision.Forced), zap.Int("accepted_losses", decision.Accepted))
	return nil
}

// leftBehind returns a finding for each topic of the scope that is not copied, or that the groups' offsets
// have passed. Where that follows a rejoin, it forgets the source's ends of the earlier stop, which would
// pass for those of this one.
func (p *pass) leftBehind(ctx context.Context, passed []string) ([]status.Finding, error) {
	stops := func(name string) bool { return p.scope.Has(name) && !p.stored.hasMoved(name) }
	due := func(name string) bool { return p.selects(name) && stops(name) }
	names := slices.Clone(p.memory.uncopied)
	for t, entry := range p.storedTopics {
		if !entry.Partitions[0].Sealed || !due(t.Name) {
			continue
		}
		names = append(names, t.Name)
		err := p.store.updateTopic(ctx, t.ID, func(entry *storedTopic) error {
			for _, s := range entry.Partitions {
				if s.Stop != nil {
					s.Stop.SourceEnd = -1
				}
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	// A copy that the patterns no longer select goes on, so it can be behind too.
	isCopy := sortedSet(namesOf(p.topics))
	return plan.LeftBehind(names, passed, func(name string) bool { return due(name) || isCopy(name) && stops(name) }), nil
}

// movedWith returns the topics of a stage, with the groups that read them and have stopped on the source.
func (p *pass) movedWith(ctx context.Context, decision status.Switch) (map[string]movedTopic, error) {
	moved := map[string]movedTopic{}
	if p.scope.Topics == nil {
		return moved, nil
	}
	local, err := readGroups(ctx, p.local)
	if err != nil {
		return nil, err
	}
	readers := local.byTopic()
	for _, name := range p.scope.Topics {
		t := movedTopic{Switch: decision}
		for _, g := range slices.SortedFunc(maps.Keys(readers[name]), plan.Group.Compare) {
			if !p.memory.activeThere[g.Name] {
				t.Groups = append(t.Groups, g.Name)
			}
		}
		moved[name] = t
	}
	return moved, nil
}

// rejoin undoes the switch-overs that the operator has named. Their topics are then adopted like any others.
func (p *pass) rejoin(ctx context.Context) error {
	undoes := func(topic string, s status.Switch) bool {
		return plan.Undoes(p.definition.Goal, p.definition.Spec.Stage, topic, s)
	}
	due := p.stored.Switch != nil && undoes("", *p.stored.Switch)
	for name, t := range p.stored.Moved {
		due = due || undoes(name, t.Switch)
	}
	// A topic that is still sealing would stay read-only, with no decision to finish.
	if !due || slices.ContainsFunc(p.topics, func(t markedTopic) bool { return p.stored.switchOf(t.Name) != nil }) {
		return nil
	}
	stored, err := p.store.updateMirror(ctx, func(m *storedMirror) {
		if m.Switch != nil && undoes("", *m.Switch) {
			m.Switch = nil
		}
		maps.DeleteFunc(m.Moved, func(name string, t movedTopic) bool { return undoes(name, t.Switch) })
		m.Audit = nil
		m.Rejoined = true
	})
	if err != nil {
		return err
	}
	p.stored = stored
	p.o.Log.Info("mirror undoes a switch-over", zap.String("mirror", p.name))
	return nil
}

// finish takes each topic that switches over one step towards being writable, and then removes a deleted mirror.
func (p *pass) finish(ctx context.Context) error {
	for _, t := range p.topics {
		decision := p.stored.switchOf(t.Name)
		switch {
		case decision == nil:
		case t.mark.Phase == mirror.Copying:
			p.began("topic "+t.Name, p.o.swapMark(ctx, t, t.mark.In(mirror.Sealing)))
		case t.mark.Phase == mirror.Sealing:
			p.began("topic "+t.Name, p.release(ctx, t, *decision))
		}
	}
	if p.stored.Switch == nil || len(p.topics) > 0 || p.definition.Goal != mirror.Delete {
		return nil
	}
	// The configs go last, since nobody would remove the state without them.
	for key := range p.entries {
		if err := p.store.removeTopic(ctx, key); err != nil {
			return err
		}
	}
	if err := p.store.removeMirror(ctx); err != nil {
		return err
	}
	return p.o.toController(ctx, call{Forget: p.name})
}

// release removes the mark of a topic whose partitions are all sealed.
func (p *pass) release(ctx context.Context, t markedTopic, decision status.Switch) error {
	entry := p.entry(t.Topic)
	for index := range t.Partitions {
		if !entry.Partitions[int32(index)].Sealed {
			if p.o.Clock.NowMs()-decision.AtMs > usualPause.Milliseconds() {
				p.wait("%s-%d needs a leader and its in-sync replicas, to commit its last batches", t.Name, index)
			}
			return nil
		}
	}
	// The source's producers may still run, and come here with their IDs. Those also show whether it has
	// skipped schema IDs itself, which matters if its schemas were not copied.
	if decision.Forced || decision.Accepted > 0 || p.definition.Source.Registry == nil {
		var highest int64
		for _, s := range entry.Partitions {
			highest = max(highest, cmp.Or(s.Stop, &stopPoint{}).HighestProducerID)
		}
		if err := p.skipIDs(ctx, highest); err != nil {
			return err
		}
	}
	err := p.store.updateTopic(ctx, t.ID, func(entry *storedTopic) error {
		entry.SourceID = t.mark.Topic // for going back
		return nil
	})
	if err != nil {
		return err
	}
	return p.o.swapMark(ctx, t, mirror.Mark{})
}

// skipIDs begins the ID epoch after that of a producer ID, unless the cluster is past it.
func (p *pass) skipIDs(ctx context.Context, highest int64) error {
	if idepoch.NextProducerID(highest) <= p.o.Image().NextProducerID() {
		return nil
	}
	return restore.SkipIDs(ctx, p.o.Controller, highest)
}

// stoppedTopics describes the topics that the mirror has made writable.
func (p *pass) stoppedTopics() (topics []status.Topic, partitions []status.Partition) {
	for t, entry := range p.storedTopics {
		if !entry.Partitions[0].Sealed || markOf(p.image, t).Mirror == p.name {
			continue
		}
		topics = append(topics, status.Topic{Name: t.Name, ID: t.ID, SourceID: entry.SourceID, Partitions: int32(len(entry.Partitions))})
		for index, s := range entry.Partitions {
			stop := cmp.Or(s.Stop, &stopPoint{SourceEnd: -1})
			partitions = append(partitions, status.Partition{
				Topic: t.Name, Index: index, LeaderEpoch: -1, State: status.Stopped, Detail: s.Diverged,
				End: stop.End, SourceEnd: stop.SourceEnd, LagRecords: max(0, stop.SourceEnd-max(stop.End, s.Start)),
				Skipped: s.Skipped, SourceEpochs: s.Epochs, Aborted: stop.Aborted,
			})
		}
	}
	return topics, partitions
}
