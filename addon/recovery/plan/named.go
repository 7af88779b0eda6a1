package plan

// This file plans for the deletions that the operator wants to undo.

import (
	"fmt"
	"slices"
	"time"

	"sluice/addon/bucket/backup"
	"sluice/internal/units"
)

// Named is a topic that the operator has asked for.
type Named struct {
	Topic  string
	Absent bool // the cluster does not have it
	// Trimmed means that a partition's log does not start at offset 0.
	Trimmed bool
	// Restored means that this run has already restored it.
	Restored bool
	// Report is the dry run of its restore. It is nil if that has failed, and Refusal says why.
	Report  *backup.Report
	Refusal string
}

// referToWhole takes the place of a step that would lose something of a topic that the operator has not named.
func (p *clusterPlanner) referToWhole(purpose string) {
	p.add(Step{Action: Fix, Text: purpose + ", run `sluice recover` without a topic"})
}

// unnamedIn returns the other topics whose logs a repair would change, or whose damage it would make
// final. A repair cannot leave them out.
func (p *clusterPlanner) unnamedIn(r *backup.Report) (topics []string) {
	for _, m := range r.Missing {
		if (m.Kind == backup.MissingRecords || m.Kind == backup.MissingObjects) && !p.cluster.Concerns(m.Topic) {
			topics = append(topics, m.Topic)
		}
	}
	for _, loss := range r.LossDetails {
		if loss.Damage && loss.Kind == backup.InPartition && !p.cluster.Concerns(loss.Topic) {
			topics = append(topics, loss.Topic)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(topics)))
}

// offerUndeletions notes what the bucket could bring back by name. replaced means that a later
// topic with a backup has the name.
func (p *clusterPlanner) offerUndeletions(r *backup.Report, replaced bool) {
	const text = "%s can be brought back until about %s: sluice recover %s"
	for i, d := range r.Deleted {
		arguments := d.Name
		// The name alone selects the latest topic that has had it.
		if replaced || slices.ContainsFunc(r.Deleted[i+1:], func(later backup.Deletion) bool { return later.Name == d.Name }) {
			arguments += " --state " + d.State
		}
		p.note(text, fmt.Sprintf("the deleted topic %s (%s)", d.Name, units.Count(d.Offsets, "offset")), d.Until.UTC().Format(time.RFC3339), arguments)
	}
	for _, d := range r.DeletedRecords {
		p.note(text, fmt.Sprintf("%s of topic %s", units.Count(d.Offsets, "deleted offset"), d.Topic), d.Until.UTC().Format(time.RFC3339), d.Topic)
	}
}

// restoreNamed never ends without a step while the topic lacks what the operator may have meant.
func (p *clusterPlanner) restoreNamed(n Named) {
	r := n.Report
	switch {
	case r == nil:
		p.happened("topic %s cannot be restored: %s", n.Topic, n.Refusal)
		p.add(Step{Action: Fix, Text: "check the topic's name and any time or state; `sluice recover --history` lists the states"})
	case n.Restored:
	case len(r.Failures) > 0:
		for _, failure := range r.Failures {
			p.add(Step{Action: Fix, Text: failure})
		}
	case n.Absent, p.finishes(n):
		p.happened("topic %s has been deleted", n.Topic)
		p.note("the records of topic %s that had not been uploaded stay deleted; new records reuse their offsets, "+
			"and an application that has produced them does not go back", n.Topic)
		if r.Groups > 0 {
			p.note("stop the consumers of topic %s first, including SQS clients: they could start before their offsets are back", n.Topic)
		}
		p.undelete(n)
	case r.ExpiredAgain > 0 && r.Undeleted == 0:
		p.happened("the retention of topic %s would delete its %s again", n.Topic, units.Count(r.ExpiredAgain, "deleted offset"))
		p.add(Step{Action: Fix, Text: "raise the retention of topic " + n.Topic})
	case r.Undeleted > 0:
		p.happened("retention or a purge has deleted %s of topic %s", units.Count(r.Undeleted, "offset"), n.Topic)
		p.undelete(n)
	case slices.ContainsFunc(r.Deleted, func(d backup.Deletion) bool { return d.Name == n.Topic }):
		p.happened("topic %s has been deleted, and created again", n.Topic)
		p.offerUndeletions(r, true)
		// Only a plan for the deleted topic's state can tell whether a queue is in the way too.
		p.add(Step{Action: Fix, Text: "the present topic " + n.Topic + " is in the way, unless it is the one that you want: " +
			"run the deleted topic's command from the notes, with its --state, which says what to save and delete first"})
	case n.Trimmed:
		p.happened("the bucket has none of the deleted records of topic %s in a form that can return to it", n.Topic)
		p.add(Step{Action: Fix, Text: "if tiering was turned off, turn it on again; for a topic that is not tiered, " + backup.DeletionAdvice(n.Topic) +
			", and add --at with an earlier time; records that were never uploaded, or whose grace period has ended, are gone"})
	}
}

// finishes reports whether the plan completes a topic's interrupted restore. Without one of the replicas,
// `sluice restore` asks for its own consent.
func (p *clusterPlanner) finishes(n Named) bool {
	risky := func(e Election) bool { return e.Topic == n.Topic && e.Risk != "" }
	return p.cluster.Bucket.unfinished(n.Topic) && !slices.ContainsFunc(p.cluster.Offline, risky)
}

// referToRestores names the interrupted restores that no step completes.
func (p *clusterPlanner) referToRestores() {
	if p.cluster.Bucket.Repair == nil {
		return
	}
	for _, topic := range p.cluster.Bucket.Repair.Unfinished {
		if !slices.ContainsFunc(p.Steps, func(s Step) bool { return s.Topic == topic }) {
			p.happened("the restore of the deleted topic %s has not finished", topic)
			p.add(Step{Action: Fix, Text: fmt.Sprintf("run `sluice restore %s`, with any time or state that you gave before", topic)})
		}
	}
}

// makesGood reports whether a loss ends with the restore of another named topic. Each has a dry run of
// its own, which does not know that the others come back too.
func (p *clusterPlanner) makesGood(loss backup.Loss) bool {
	return slices.ContainsFunc(p.cluster.Bucket.Named, func(n Named) bool {
		restorable := n.Report != nil && len(n.Report.Failures) == 0
		return restorable && loss.Kind == backup.UntilRestored && loss.Topic == n.Topic
	})
}

func (p *clusterPlanner) undelete(n Named) {
	for _, t := range n.Report.Topics {
		p.best("topic "+t.Name, "the bucket: "+units.Count(t.Offsets, "offset"))
	}
	p.Notes = append(p.Notes, n.Report.Notes...)
	var losses []Loss
	// What the report only states has happened already, so only damage and fewer replicas need consent.
	for _, loss := range p.cluster.Bucket.withDamage(n.Report) {
		switch {
		case p.makesGood(loss):
		case loss.Damage, loss.Kind == backup.FewerReplicas:
			losses = append(losses, p.consentTo(loss))
		default:
			p.note("the bucket cannot bring back: %s", loss)
		}
	}
	p.add(Step{Action: RestoreTopic, Topic: n.Topic, Text: "restore topic " + n.Topic + " from the bucket", Losses: losses})
}
