// Package plan decides what a restore refuses and what it brings back. Package restore surveys the
// cluster and the store once, calls Make, and carries out the result.
//
// `sluice restore` asks for all that the store has of some topics, or of the cluster. `sluice recover`
// asks for a repair, which is the same restore after it has been narrowed to what the cluster has lost.
//
// The functions are pure, so testdata has a text case for each guard.
package plan

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"sluice/addon/bucket/backup"
	"sluice/internal/shell"
	"sluice/internal/units"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/ext/queuewire"
	"sluice/protocol/logrecord"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
)

// View is a request, with what the store and the cluster have.
type View struct {
	Request backup.Request
	Store   *backup.Survey // Make narrows it to what comes back
	NowMs   int64

	ReadOnly   bool  // the cluster is a staging copy
	OwnState   bool  // it has uploaded the store's state
	Authorizer bool  // it enforces ACLs
	Running    int16 // counts its active brokers
	// Unregistered is how many more brokers must register before the catalog's topic can be created.
	Unregistered int
	Live         *backup.State
	// Partitions are those of the cluster's selected topics, in order, by topic ID.
	Partitions map[uuid.UUID][]Partition
	// Defaults returns the LifetimeKeys of a topic without overrides, once some records are restored.
	// A built-in retention comes with mirror.FromWriteKey.
	Defaults func([]logrecord.ClusterRecord) map[string]string
	Lost     InternalLosses // zero unless ChecksLosses

	// Only a repair has these.
	Fenced bool // the cluster may not write to the store
	Age    Age
	Base   *backup.State // as in States; without a Term if that is unknown
}

// InternalLosses is what the state has, and the internal topics lack.
type InternalLosses struct {
	Groups []backup.Group // with the offsets that each lacks or has lower
	// UncheckedGroups and UncheckedSchemas are in logs that do not respond.
	UncheckedGroups  []string
	UncheckedSchemas bool
	Schemas          Merged // zero if none is lost
	SchemaAppends    int
}

// HasSchemas reports whether schemas are known to be lost.
func (l InternalLosses) HasSchemas() bool { return l.SchemaAppends+len(l.Schemas.Conflicts) > 0 }

// GroupNames returns the names of Groups.
func (l InternalLosses) GroupNames() (names []string) {
	for _, g := range l.Groups {
		names = append(names, g.Name)
	}
	return names
}

// ownNewest reports whether the request is for the whole of the cluster's own newest state.
func (v *View) ownNewest() bool { return v.OwnState && v.Request.Whole() && v.Request.Newest() }

// ChecksLosses reports whether the internal topics are compared with the state. For a restore, only
// the cluster's own newest state tells what they have lost.
func (v *View) ChecksLosses() bool { return v.Request.Repair || v.ownNewest() && !v.ReadOnly }

// Undeletes reports whether the request takes back what retention or a purge has deleted.
func (v *View) Undeletes() bool { return v.Request.Newest() && !v.Request.Whole() && !v.ReadOnly }

// A Plan is what a restore does: it adds what Store has left, and makes the changes below.
type Plan struct {
	View
	Report *backup.Report

	Intact   map[*backup.Head]bool           // the partitions that stay as they are
	Undelete map[*backup.Recoverable][]int32 // the partitions whose log start offsets move back
	SkipTo   []backup.Offset                 // the log start offsets that move past lost segments
	Retire   []*backup.Head                  // the partitions whose discarded segments are deleted
	// GiveUp has the partitions whose backups follow their logs again, although that loses records.
	// The report names each as damage.
	GiveUp map[topicpartition.Key]bool
	// Revoke and TopicChanges repeat what a cluster with older metadata has forgotten.
	Revoke       []logrecord.ClusterRecord
	TopicChanges []TopicChange

	live       map[uuid.UUID]backup.Topic // the topics of Live
	queueNotes []string                   // those of Report.Notes that noteChanged has added
}

// Make plans a restore, and adds its findings to a report, which has those about the store's writer.
func Make(v View, report *backup.Report) *Plan {
	p := &Plan{
		View: v, Report: report, live: topicsByID(v.Live),
		Intact: map[*backup.Head]bool{}, Undelete: map[*backup.Recoverable][]int32{},
		GiveUp: map[topicpartition.Key]bool{},
	}
	switch {
	case v.Request.Repair:
		report.Deleted, report.DeletedRecords = v.Store.Undoable(v.NowMs)
		// The state may be older than the restore of a deleted topic.
		report.Deleted = slices.DeleteFunc(report.Deleted, func(d backup.Deletion) bool { return p.live[d.ID].ID == d.ID })
		p.narrowToLosses()
	case v.ownNewest(): // the cluster's metadata is newer, and the state may have rights that were since revoked
		v.Store.TopicsOnly = true
		report.Note("the state is this cluster's own, so users, ACLs, quotas and cluster-wide configs stay as they are; "+
			"--state %s adds those too", v.Store.Source.Key)
	}
	if p.needless() {
		report.Leftovers = v.Store.ConfirmedLeftovers()
		return p
	}
	report.Harm(v.Lost.Schemas.Conflicts...)
	report.Notes = append(report.Notes, v.Lost.Schemas.Notes...)
	p.keepRetention()
	v.Store.Describe(report, v.NowMs)
	p.fitTopics()
	p.reportMissingDeadLetters()
	if v.Unregistered > 0 && v.Request.DryRun { // the restore itself waits for them, and then fails
		report.Fail("%s needs %s: start the other brokers, or lower the replication factors of the internal topics",
			owntopic.Catalog, units.Count(v.Unregistered, "more broker"))
	}
	if report.ACLs > 0 && !v.Authorizer {
		report.Note("the ACLs have no effect, and every client may do anything, until you set authorizer.class.name on every node")
	}
	return p
}

func (p *Plan) needless() bool { return p.Request.Repair && len(p.Report.Missing) == 0 }

// Begin reports whether the restore goes on to change the cluster, and records a refusal or the parts
// that it must leave out. The first write would make damage final, except in a staging copy, which changes
// nothing in the store.
func (p *Plan) Begin() bool {
	if p.Request.DryRun || p.needless() {
		return false
	}
	if !p.ReadOnly && p.Report.Refuse(p.Request) {
		return false
	}
	// A dry run has no such failures, because `sluice recover` elects leaders before the repair.
	if p.Request.Repair && p.Lost.UncheckedSchemas {
		p.Report.Fail("schemas: %s has no leader", owntopic.Schemas)
	}
	if p.Request.Repair && len(p.Lost.UncheckedGroups) > 0 {
		p.Report.Fail("the groups %s: a partition of %s or %s has no leader", backup.Some(p.Lost.UncheckedGroups), owntopic.Offsets, owntopic.ShareState)
	}
	return true
}

// Warnings returns what the operator hears before the first step. A part that is known to fail does
// not hold back the others, which are complete without it.
func (p *Plan) Warnings() []string {
	warnings := slices.Clone(p.queueNotes)
	for _, failure := range p.Report.Failures {
		warnings = append(warnings, "leaving out: "+failure)
	}
	return warnings
}

// RestoresSchemas reports whether _schemas gets records. A repair adds only those that are known to be lost.
func (p *Plan) RestoresSchemas() bool {
	return p.Lost.HasSchemas() || !p.Request.Repair && len(p.Store.Schemas) > 0
}

// Complete reports, after the steps, whether the cluster is marked as restored. A later restore then
// prefers its states, which would hide any part that it lacks.
func (p *Plan) Complete() bool {
	return p.Request.Whole() && len(p.Report.Failures) == 0 && !p.ReadOnly && (p.Store.Source != nil || p.Request.Repair)
}

func (p *Plan) exists(t *backup.Recoverable) bool {
	_, exists := p.live[t.ID]
	return exists
}

// ReadersOfReturning returns the stored groups with their offsets in the topics that the cluster
// lacks, or that lack records.
func (p *Plan) ReadersOfReturning() (readers []backup.Group) {
	returning := map[string]bool{}
	for _, t := range p.Store.Topics {
		returning[t.Name] = !p.exists(t) || slices.ContainsFunc(p.Partitions[t.ID], Partition.lacksRecords)
	}
	for _, g := range p.Store.Groups() {
		g.Offsets = slices.DeleteFunc(g.Offsets, func(o backup.Offset) bool { return !returning[o.Topic] })
		if len(g.Offsets) > 0 {
			readers = append(readers, g.Group)
		}
	}
	return readers
}

// fitTopics drops the topics that the cluster cannot take, and fits the others to it.
func (p *Plan) fitTopics() {
	taken := map[string]bool{}
	for _, t := range p.Live.Topics {
		taken[t.Name] = true
	}
	var kept []*backup.Recoverable
	reduced := map[int16][]string{} // by their stored replication factor
	queues := p.changedQueues()
	for i, t := range p.Store.Topics {
		var err error
		switch {
		case p.exists(t):
			err = p.fitExisting(t, &p.Report.Topics[i])
		case taken[t.Name]:
			err = p.takenError(t.Name, queues[t.Name])
		default:
			for _, q := range queues[t.Name] {
				p.noteChanged(q, t.Name)
			}
			if t.Replicas > p.Running { // a broker that is down may return with an old log of this topic ID
				reduced[t.Replicas] = append(reduced[t.Replicas], t.Name)
				t.Replicas = p.Running
			}
		}
		if err != nil {
			p.Report.Fail("topic %s %v", t.Name, err)
			continue
		}
		p.reportUndonePurges(t)
		kept = append(kept, t)
	}
	p.Store.Topics = kept
	for _, factor := range slices.Sorted(maps.Keys(reduced)) {
		p.Report.Add(backup.FewerReplicas.Loss("the replication factor falls to %d, because no more brokers are running, in: %s. "+
			"One more failure can then leave fewer than min.insync.replicas, which stops writes with acks=all. "+
			"Once the brokers run, raise it with `sluice cluster reassign start TOPIC... --replicas %d`",
			p.Running, strings.Join(reduced[factor], ", "), factor))
	}
}

// takenError completes a sentence about a topic whose name another one has taken.
func (p *Plan) takenError(topic string, queues []changedQueue) error {
	problem, steps := "exists with another ID", []string{backup.DeletionAdvice(topic)}
	for _, q := range queues {
		problem += ", and queue " + q.name + " with other settings"
		steps = append(steps, q.deletionAdvice())
	}
	return fmt.Errorf("%s: %s, and %s", problem, strings.Join(steps, ", "), p.retryAdvice(topic))
}

// retryAdvice names the state, because a name alone selects the topic that was deleted last. That is
// the one that the operator is about to delete, if it has a backup by then.
func (p *Plan) retryAdvice(topic string) string {
	if p.Request.Whole() || !p.Request.At.IsZero() || p.Store.Source == nil {
		return "restore again"
	}
	return p.recoverAdvice(topic)
}

func (p *Plan) recoverAdvice(topic string) string {
	flags := "--state " + p.Store.Source.Key + " --apply"
	if operand := shell.Operand(topic); operand != topic { // no flag can follow "--"
		return "run `sluice recover " + flags + " " + operand + "`"
	}
	return "run `sluice recover " + topic + " " + flags + "`"
}

// reportMissingDeadLetters names the dead-letter topics that a restore of some topics leaves out.
func (p *Plan) reportMissingDeadLetters() {
	if p.Request.Whole() {
		return
	}
	for _, record := range p.Store.Records() {
		c, isConfig := record.(*logrecord.ConfigRecord)
		if !isConfig || c.Name != queuewire.DeadLetterTopic || c.Value == nil || *c.Value == "" {
			continue
		}
		exists := slices.ContainsFunc(p.Live.Topics, func(t backup.Topic) bool { return t.Name == *c.Value })
		if !exists && !slices.Contains(p.Request.Topics, *c.Value) {
			loss := backup.UntilRestored.Loss("the dead letters of %s, and the place for new ones, until you restore the topic %s too", c.ResourceName, *c.Value)
			loss.Topic = *c.Value
			p.Report.Add(loss)
		}
	}
}
