package plan

import (
	"fmt"
	"slices"
	"time"

	"sluice/addon/bucket/backup"
	"sluice/internal/units"
)

// Bucket is what the cluster's tiered storage can contribute. The zero value stands for a cluster without one.
type Bucket struct {
	// Unreadable says why the dry run of a repair has failed. The reports are then nil.
	Unreadable string
	Repair     *backup.Report // the dry run of a repair
	// Confirmation is the dry run of a confirmation. It is nil unless one is due and nothing is missing.
	Confirmation *backup.Report

	// Damage is what a reading of every object has found. It is empty without one.
	Damage []backup.Loss

	// Named are the topics that the operator has asked for. It is empty unless Cluster.ReadyForNamed.
	Named []Named
}

// ofBucket is the subject of the losses that a restore only reports: they have happened already.
const ofBucket = "what the bucket lacks"

// repairs reports whether the cluster lacks something that the bucket has.
func (b *Bucket) repairs() bool { return b.Repair != nil && len(b.Repair.Missing) > 0 }

// continues reports whether a repair brings an offline partition online, with records that no replica has.
func (b *Bucket) continues(e Election) bool {
	return b.Repair != nil && slices.ContainsFunc(b.Repair.Missing, func(m backup.Missing) bool {
		return m.Kind == backup.MissingRecords && m.Topic == e.Topic && m.Partition == e.Partition
	})
}

// unfinished reports whether the restore of a deleted topic has been interrupted, or has failed.
func (b *Bucket) unfinished(topic string) bool {
	return b.Repair != nil && slices.Contains(b.Repair.Unfinished, topic)
}

// checkBucket stops the plan before the elections if the bucket cannot be compared with the replicas. A
// leader with a shorter log would reuse the offsets of the bucket's records.
func (p *clusterPlanner) checkBucket() {
	c := p.cluster
	switch {
	case c.Stored != nil:
		p.describeStored(c.Stored)
		p.happened("the brokers do not use the bucket that --from names")
		p.add(Step{Action: Fix, Text: "restart every broker with the bucket's URL as sluice.tiered.storage"})
	case c.Bucket.Unreadable != "":
		p.happened("the bucket cannot be compared with the cluster: %s", c.Bucket.Unreadable)
		text := "remove that cause"
		if len(c.Offline) > 0 {
			text += "; to give a partition a leader without the bucket, run `sluice cluster elect TOPIC --unclean`"
		}
		p.add(Step{Action: Fix, Text: text})
	}
}

func (p *clusterPlanner) describeStored(r *backup.Report) {
	if r.State == nil {
		p.happened("the bucket has no state of a cluster")
	} else {
		p.best("the configs, users, ACLs, offsets and schemas", "the bucket: "+DescribeState(r))
	}
	for _, t := range r.Topics {
		if t.Offsets > 0 {
			p.best("topic "+t.Name, "the bucket: "+units.Count(t.Offsets, "offset"))
		}
	}
	for _, loss := range r.Losses {
		p.note("a restore from the bucket would lose: %s", loss)
	}
	p.Notes = append(p.Notes, r.Notes...) // such as how far the groups go back
}

// DescribeState names the state of a report, which must have one.
func DescribeState(r *backup.Report) string {
	return fmt.Sprintf("the state of cluster %s at %s", r.ClusterID, r.State.Taken.UTC().Format(time.RFC3339))
}

func (p *clusterPlanner) fromBucket() {
	b := &p.cluster.Bucket
	if b.Repair == nil {
		return
	}
	if b.Repair.LiveWriter != "" {
		p.happened("another cluster writes to the bucket: %s", b.Repair.LiveWriter)
		p.add(Step{Action: Fix, Text: "stop the other cluster or, if it should go on, give this one another bucket"})
		return
	}
	// The deleted topics come first, or a group that cannot take its lost offsets would keep them away.
	for _, named := range b.Named {
		if named.Absent {
			p.restoreNamed(named)
		}
	}
	p.repair(b.Repair)
	for _, named := range b.Named {
		if !named.Absent {
			p.restoreNamed(named)
		}
	}
	if len(p.cluster.Only)+len(b.Repair.Missing)+len(p.cluster.Offline) == 0 { // losses come first
		p.offerUndeletions(b.Repair, false)
	}
	if left := b.Repair.Leftovers; len(left) > 0 && len(p.Steps) == 0 { // the steps may need them
		p.note("%s. `sluice restore --dry-run` lists all %d, such as %s", backup.LeftoverAdvice, len(left), left[0])
	}
	if b.Confirmation != nil {
		p.confirm(b.Confirmation)
	}
	for _, partition := range b.Repair.Unreadable {
		p.happened("the bucket cannot supply segments of %s, where consumers stop", partition)
	}
	if len(b.Damage)+len(b.Repair.Unreadable) > 0 && len(p.Steps) == 0 {
		p.add(Step{Action: Fix, Text: "put the objects back or restore them from the archive, delete a damaged copy of a compacted topic, or purge a tiered topic past its damage"})
	}
}

func (p *clusterPlanner) confirm(r *backup.Report) {
	p.happened("the cluster has been restored, and deletes nothing from the bucket yet")
	step := Step{Action: Confirm, Text: "let the cluster apply its retention to the bucket"}
	for _, loss := range r.LossDetails {
		step.Losses = append(step.Losses, p.consentTo(loss))
	}
	if len(step.Losses) > 0 && len(p.cluster.Only) > 0 { // retention applies to every topic
		p.referToWhole("to " + step.Text)
		return
	}
	p.add(step)
}

func (p *clusterPlanner) repair(r *backup.Report) {
	p.Notes = append(p.Notes, r.Notes...)
	if len(r.Missing) == 0 {
		for _, loss := range r.Losses {
			p.note("the bucket cannot bring back: %s", loss)
		}
		for _, damage := range p.cluster.Bucket.Damage {
			p.happened("the bucket is damaged: %s", damage)
		}
		return
	}
	restores := false
	for _, m := range r.Missing {
		if m.Kind == backup.MissingOwnership || m.Kind == backup.MissingObjects {
			p.happened("the cluster lacks %s", m.Detail)
			continue
		}
		p.best(m.Detail, "the bucket")
		restores = true
	}
	text := "let the cluster go on with what the bucket has"
	if restores {
		text = "restore from the bucket what the cluster has lost"
		p.happened("the cluster lacks what the bucket has")
	}
	if r.Groups > 0 || slices.ContainsFunc(r.Missing, func(m backup.Missing) bool { return m.Kind == backup.MissingGroups }) {
		p.note("stop the groups' consumers first, including SQS clients: they repeat or skip records until their offsets are back")
	}
	var losses []Loss
	for _, loss := range p.cluster.Bucket.withDamage(r) {
		losses = append(losses, p.consentTo(loss))
	}
	if slices.ContainsFunc(r.Missing, func(m backup.Missing) bool { return m.Kind == backup.MissingTopic }) {
		losses = append(losses, Loss{ofBucket, "the records that had not been uploaded, and the changes since the bucket's state"})
	}
	for _, e := range p.cluster.Offline {
		if e.Leader != Unknown && e.Risk != "" && p.cluster.Bucket.continues(e) {
			p.attribute(losses, e)
			loss := Loss{e.name(), fmt.Sprintf("the records of %s that had not been uploaded (%s)", e.name(), e.Risk)}
			losses = append(losses, p.inPartition(loss, p.cluster.Bucket.afterRepair(e.Topic), storedEnd(r, e)))
		}
	}
	for _, failure := range r.Failures { // the repair would meet them too
		p.add(Step{Action: Fix, Text: failure})
	}
	if others := p.unnamedIn(r); len(others) > 0 && len(losses) > 0 {
		p.referToWhole("to restore " + some(others) + " from the bucket first")
		return
	}
	p.add(Step{Action: Repair, Text: text, Losses: losses})
}

// attribute lets the consent for an offline partition cover what the bucket lacks of it, apart from damage.
// Otherwise a state that is stored between two steps, with its copy behind, would stop the run.
func (p *Plan) attribute(losses []Loss, e Election) {
	for i, loss := range losses {
		source := p.reported[loss.Text]
		if source.Kind == backup.InPartition && !source.Damage && source.Topic == e.Topic && source.Partition == e.Partition {
			losses[i].Of = e.name()
		}
	}
}

// storedEnd returns the offset at which a repair continues a partition, or Unknown.
func storedEnd(r *backup.Report, e Election) int64 {
	i := slices.IndexFunc(r.Topics, func(t backup.TopicReport) bool { return t.Name == e.Topic })
	if i < 0 || int(e.Partition) >= len(r.Topics[i].Ends) {
		return Unknown
	}
	return r.Topics[i].Ends[e.Partition]
}

// withDamage returns the losses of a report, after the damage that only the verification has found.
func (b *Bucket) withDamage(r *backup.Report) []backup.Loss {
	losses := slices.Clone(r.LossDetails)
	unreported := slices.DeleteFunc(slices.Clone(b.Damage), func(damage backup.Loss) bool { return slices.Contains(losses, damage) })
	return append(unreported, losses...)
}

// consentTo returns a report's loss as that of a step. Each piece of damage has a subject of its own, so
// that consent to one report does not cover damage that only a later one finds.
func (p *Plan) consentTo(source backup.Loss) Loss {
	loss := Loss{ofBucket, source.String()}
	if source.Damage {
		loss.Of = loss.Text
	}
	p.reported[loss.Text] = source
	return loss
}
