package plan

// How a repair narrows a restore to what the cluster has lost.

import (
	"cmp"
	"fmt"
	"slices"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/restore/logplan"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
)

func (p *Plan) miss(m backup.Missing, format string, args ...any) {
	m.Detail = fmt.Sprintf(format, args...)
	p.Report.Missing = append(p.Report.Missing, m)
}

func (p *Plan) narrowToLosses() {
	scope := p.findMissingMetadata()
	damage := p.findMissingRecords()
	scope.Needs = func(h *backup.Head) bool { return !p.Intact[h] }
	p.Store.Narrow(scope)
	p.findMissingContents()
	for _, t := range p.Live.Topics {
		for _, partition := range p.Partitions[t.ID] {
			p.skipLostObjects(partition)
			p.retireDiscarded(partition)
		}
	}
	if p.needless() && p.Age != Current && p.Store.Source != nil {
		p.miss(backup.Missing{Kind: backup.MissingOwnership}, "the last steps of an interrupted restore")
	}
	if p.needless() {
		for _, loss := range damage { // no consent would change anything
			p.Report.Note("%s", loss)
		}
		return
	}
	p.Report.Add(damage...)
}

// findMissingMetadata returns the topics and the metadata records that come back.
func (p *Plan) findMissingMetadata() backup.RepairScope {
	states := p.states()
	var ids []uuid.UUID
	for _, t := range p.Store.Topics {
		ids = append(ids, t.ID)
	}
	added := states.Added(p.Age, ids)
	p.Store.Topics = slices.DeleteFunc(p.Store.Topics, func(t *backup.Recoverable) bool { return !p.exists(t) && !added[t.ID] })
	for _, t := range p.Store.Topics {
		switch {
		case !p.exists(t):
			p.miss(backup.Missing{Kind: backup.MissingTopic, Topic: t.Name}, "%s", t.Describe())
			p.reportLostEnds(t)
		case !added[t.ID]:
			t.Configs = p.live[t.ID].Configs // or a deferred config would come back
		}
	}
	security := states.Security()
	var defaults map[string]string
	security.Add, defaults = p.withoutShorterDefaults(security.Add)
	var undeleted []string
	if p.Age == Behind {
		p.TopicChanges, undeleted = states.TopicChanges()
		p.TopicChanges = p.withoutShorterRetention(p.TopicChanges, defaults)
	}
	for _, change := range p.TopicChanges {
		p.miss(backup.Missing{Kind: backup.MissingTopic, Topic: change.Name}, "%s", change)
	}
	if len(undeleted) > 0 {
		p.Report.Lose("the deletion of these topics, which you can repeat: %s", backup.Some(undeleted))
	}
	p.Revoke = security.Revoke
	if len(security.Add) > 0 {
		p.miss(backup.Missing{Kind: backup.MissingSecurity}, "credentials, ACLs, quotas and configs: %d", len(security.Add))
	}
	if len(security.Revoke) > 0 {
		p.miss(backup.Missing{Kind: backup.MissingSecurity}, "deletions of credentials and ACLs: %d", len(security.Revoke))
	}
	for _, name := range security.Outdated {
		p.Report.Lose("the last change to %s", name)
	}
	return backup.RepairScope{Whole: p.Age == Fresh, Added: added, Records: security.Add}
}

// reportLostEnds names the partitions that had more records in the state than come back. The report
// already has the topics without a backup, and the copies that are behind.
func (p *Plan) reportLostEnds(t *backup.Recoverable) {
	for index, end := range p.Store.State.Ends[t.ID] {
		if h := cmp.Or(t.Heads[int32(index)], &backup.Head{}); t.Tiered() && h.EndOffset < end.Offset {
			p.Report.Add(backup.LossIn(t.Name, int32(index), "offsets %d to %d and any later ones", h.EndOffset, end.Offset-1))
		}
	}
}

func (p *Plan) states() States {
	states := States{Stored: p.Store.State, Base: p.Base, Live: p.Live}
	switch {
	case p.Age == Current:
		states.Base = states.Stored
	// Nothing tells what the cluster has changed since, so it only gets what it lacks.
	case p.Age == Behind && p.Base.Term == 0:
		stored := topicsByID(states.Stored)
		states.Base = &backup.State{Topics: slices.DeleteFunc(slices.Clone(p.Live.Topics), func(t backup.Topic) bool { return stored[t.ID].ID != t.ID })}
	}
	return states
}

// findMissingRecords sets Intact for the partitions that lack nothing, have diverged or are left to a mirror.
func (p *Plan) findMissingRecords() (damage []backup.Loss) {
	var mirrored []string
	for _, t := range p.Store.Topics {
		unlisted := false
		for _, part := range p.Partitions[t.ID] {
			h := part.Head
			p.Intact[h] = true
			switch {
			case !part.Stored:
			case part.leftToMirror():
				if h.Copy != nil && h.Copy.Behind {
					mirrored = append(mirrored, h.Name())
				}
			case part.Relation == logplan.Diverged && part.From < h.EndOffset:
				p.GiveUp[topicpartition.Key{TopicID: t.ID, Index: h.Index}] = true
				damage = append(damage, h.Loss("offsets %d to %d stay only in the store, because the partition has been written to since it lost records",
					part.From, h.EndOffset-1).AsDamage())
			case part.Relation == logplan.Behind, part.Abort:
				p.Intact[h] = false
				p.miss(backup.Missing{Kind: backup.MissingRecords, Topic: t.Name, Partition: h.Index}, "%s of %s", part.lack(), h.Name())
				if len(part.Absent) > 0 {
					damage = append(damage, h.Loss("any records from offset %d on that only %s has received", h.EndOffset, part.Absentees()).AsDamage())
				}
			case part.Unlisted:
				p.Intact[h] = false
				unlisted = true
			}
		}
		if unlisted {
			p.miss(backup.Missing{Kind: backup.MissingCatalog, Topic: t.Name}, "the list of the remote segments of topic %s", t.Name)
		}
	}
	if len(mirrored) > 0 {
		p.Report.Note("a mirror copies the lost records of these partitions again; if its source no longer has them, "+
			"first run `sluice restore TOPIC`: %s", backup.Some(mirrored))
	}
	return damage
}

// leftToMirror reports whether a repair adds nothing to a log that lacks records, because it could undo
// a rewind. A log without a leader does get them, even with records that a rewind has cut: after an
// unclean election, the mirror would copy only what its source still has, and the backup would follow.
func (p Partition) leftToMirror() bool {
	lost := !p.Led() && p.Relation == logplan.Behind // the metadata may name a leader that refuses to lead
	return p.lacksRecords() && !lost && (p.Cut || p.Mirrored)
}

// lack says what a repair adds to the partition's log.
func (p Partition) lack() string {
	switch {
	case p.Abort:
		return "the end of the open transactions"
	case p.From < p.Head.EndOffset:
		return fmt.Sprintf("offsets %d to %d", p.From, p.Head.EndOffset-1)
	}
	return fmt.Sprint("the end offset ", p.Head.EndOffset)
}

// findMissingContents lists what the internal topics lack. Store must have been narrowed.
func (p *Plan) findMissingContents() {
	groups, schemas := backup.Missing{Kind: backup.MissingGroups}, backup.Missing{Kind: backup.MissingSchemas}
	if n := len(p.Store.Groups()); n > 0 {
		p.miss(groups, "the groups of the topics that come back: %d", n)
	}
	if len(p.Lost.Groups) > 0 {
		p.miss(groups, "the offsets of the groups %s", backup.Some(p.Lost.GroupNames()))
	}
	if len(p.Lost.UncheckedGroups) > 0 {
		p.miss(groups, "any offsets that a partition without a leader has lost of the groups %s", backup.Some(p.Lost.UncheckedGroups))
	}
	if p.Lost.UncheckedSchemas {
		p.miss(schemas, "any schemas that %s has lost, which has no leader", owntopic.Schemas)
	}
	if p.Lost.HasSchemas() {
		p.miss(schemas, "records of %s: %d", owntopic.Schemas, p.Lost.SchemaAppends)
	}
}

// retireDiscarded repeats a deletion that the catalog has lost. Once the mirror's mark is gone, the
// segments would pass for records that the empty log has lost.
func (p *Plan) retireDiscarded(part Partition) {
	// A cut precedes the transactions that were open, so a log with a remote part may need segments after it.
	if !part.Unretired || !part.Led() || part.Best.Log.StartOffset < part.Best.Log.LocalStartOffset {
		return
	}
	h := part.Head
	p.Retire = append(p.Retire, h)
	p.miss(backup.Missing{Kind: backup.MissingCatalog, Topic: h.Topic.Name}, "the deletion of the segments of %s that a mirror has discarded", h.Name())
}

// skipLostObjects lets a partition go on without the remote segments that the store has lost.
func (p *Plan) skipLostObjects(part Partition) {
	if !part.Led() {
		return
	}
	h, l := part.Head, part.Best.Log
	u := FindUnreadable(part.Copies, l.StartOffset, l.LocalStartOffset)
	if u.Stops {
		p.Report.Unreadable = append(p.Report.Unreadable, fmt.Sprintf("%s, from offset %d on", h.Name(), u.StopOffset))
	}
	if u.SkipTo > 0 {
		p.SkipTo = append(p.SkipTo, backup.Offset{Topic: h.Topic.Name, Partition: h.Index, Offset: u.SkipTo})
		p.miss(backup.Missing{Kind: backup.MissingObjects, Topic: h.Topic.Name}, "the oldest remote segments of %s", h.Name())
		p.Report.Add(h.Loss("offsets %d to %d, which only the store's lost segments had", l.StartOffset, u.SkipTo-1).AsDamage())
	}
}
