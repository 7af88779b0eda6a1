package mirroring

// The audit of topics, partitions and groups, for a stop and for `sluice mirror verify`. It only reads.

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/mirror/mirrors"
	"sluice/addon/mirror/plan"
	"sluice/addon/mirror/status"
	"sluice/client/offsets"
	"sluice/internal/retry"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/topicpartition"
)

// dataAudit is the result of auditData.
type dataAudit struct {
	audit  status.Audit
	topics []plan.Topic
	ends   map[topicpartition.Name]int64 // the source's
	// complete means that no finding about a topic or a partition keeps a stop waiting.
	complete    bool
	activeThere map[string]bool // the groups that have members on the source
}

// uncompared is the finding for a part of the audit that has failed. It must not pass for "no difference".
func uncompared(subject string, err error) status.Finding {
	return plan.Failed(status.Problem{Subject: subject, Condition: conditionOf(err)})
}

// auditData compares the topics of the scope and their groups. problems are the supervisor's.
func (p *pass) auditData(ctx context.Context, problems []status.Problem) dataAudit {
	ctx, cancel := context.WithTimeout(ctx, 2*requestTimeout)
	defer cancel()
	result := dataAudit{audit: status.Audit{AtMs: p.o.Clock.NowMs()}, ends: map[topicpartition.Name]int64{}, activeThere: map[string]bool{}}
	// If the groups here were read later, the mirror could meanwhile move them past those of the source.
	here, unreadHere := readGroups(ctx, p.local)
	// The groups precede the topics: one that is seen empty has also written its last output.
	there, unread := p.sourceGroups(ctx)
	// The source is read later than the copies, so that a purge that they have followed shows there too.
	logs := p.localLogs(ctx, slices.DeleteFunc(p.copying(), func(t markedTopic) bool { return !p.scope.Has(t.Name) }))
	topics, found := p.auditTopics(ctx, problems, logs)
	found = plan.Accept(found, p.definition.Accepted)
	result.topics, result.complete = topics, !slices.ContainsFunc(found, status.Finding.Blocks)
	for _, t := range topics {
		result.audit.Topics++
		for index, c := range t.Copies {
			result.audit.Partitions++
			if c.Original.Err == nil && !t.Switched {
				result.ends[topicpartition.Of(t.Name, int32(index))] = c.Original.End
			}
		}
	}
	var groups []status.Finding
	err := unreadHere
	if err == nil {
		groups, err = p.auditGroups(ctx, here, there, logs, &result)
	}
	if err := cmp.Or(atSource(unread), err); err != nil {
		groups = append(groups, uncompared("the groups", err))
	}
	result.audit = result.audit.With(append(plan.Accept(groups, p.definition.Accepted), found...)...)
	return result
}

// auditedTopics returns the topics of the scope, sorted. Only verify looks at those that have switched over.
func (p *pass) auditedTopics() (topics []markedTopic) {
	topics = slices.Clone(p.topics)
	for t, entry := range p.storedTopics {
		if p.stored.switchOf(t.Name) != nil && markOf(p.image, t).Mirror != p.name {
			topics = append(topics, markedTopic{t, mirror.Mark{Cluster: p.stored.Cluster, Topic: entry.SourceID}})
		}
	}
	slices.SortFunc(topics, func(a, b markedTopic) int { return cmp.Compare(a.Name, b.Name) })
	return slices.DeleteFunc(topics, func(t markedTopic) bool {
		return !p.scope.Has(t.Name) || p.scope.Goal != "" && p.stored.hasMoved(t.Name)
	})
}

func (p *pass) auditTopics(ctx context.Context, problems []status.Problem, logs plan.Logs) (topics []plan.Topic, found []status.Finding) {
	explained := map[string]bool{}
	for _, problem := range problems {
		if name, isTopic := strings.CutPrefix(problem.Subject, "topic "); !isTopic || p.scope.Has(name) {
			explained[problem.Subject] = true
			found = append(found, plan.Failed(problem))
		}
	}
	audited := p.auditedTopics()
	topics, err := p.readTopics(ctx, audited, logs)
	if err != nil {
		found = append(found, uncompared("the copies", err))
	}
	for _, t := range topics {
		found = append(found, t.Findings()...)
	}
	var others []string
	isAudited := sortedSet(namesOf(audited))
	for _, name := range slices.Sorted(maps.Keys(p.view.topics)) {
		if !p.view.topics[name].IsInternal && !isAudited(name) && p.scope.Has(name) && !p.stored.hasMoved(name) && !explained["topic "+name] {
			others = append(others, name)
		}
	}
	return topics, append(found, plan.Uncopied(others, p.definition.Spec)...)
}

// catchingUp is how long verify lets the copies and the open transactions reach the ends that it has read.
var catchingUp = retry.Policy{First: 100 * time.Millisecond, Max: time.Second, Patience: 5 * time.Second}

// readTopics reads the source's ends first. Whatever it reads later is below an end only if it lags.
func (p *pass) readTopics(ctx context.Context, audited []markedTopic, logs plan.Logs) (topics []plan.Topic, err error) {
	var shown []string
	for _, t := range audited {
		if _, err := p.view.original(t.Name, t.mark); err == nil {
			shown = append(shown, t.Name)
		}
	}
	var originals map[string]offsets.Topic
	if len(shown) > 0 { // no names would stand for all topics
		originals = offsets.Read(ctx, p.source, shown)
	}
	for range catchingUp.On(p.o.Clock).Loop(ctx) {
		topics, err = p.readCopies(ctx, audited, originals, logs)
		if p.scope.Goal != "" || !slices.ContainsFunc(topics, plan.Topic.CatchesUp) { // a stop repeats its whole audit
			break
		}
	}
	for i, t := range topics {
		if err := p.readUnexpired(ctx, t); err != nil {
			topics[i].Failure = conditionOf(atSource(err))
		}
	}
	return topics, err
}

// readCopies joins the source's logs with their last stable offsets and the progress of their copies.
func (p *pass) readCopies(ctx context.Context, audited []markedTopic, originals map[string]offsets.Topic, logs plan.Logs) (topics []plan.Topic, _ error) {
	var stable kadm.ListedOffsets
	var unlisted error
	if len(originals) > 0 {
		stable, unlisted = kadm.NewClient(p.source).ListCommittedOffsets(ctx, slices.Collect(maps.Keys(originals))...)
	}
	described, err := mirrors.Describe(ctx, p.local, p.name)
	if err != nil {
		return nil, err
	}
	reports := map[topicpartition.Name]status.Partition{}
	for _, c := range described.Partitions {
		reports[topicpartition.Of(c.Topic, c.Index)] = c
	}
	for _, t := range audited {
		topic := plan.Topic{Name: t.Name, Switched: p.stored.switchOf(t.Name) != nil, Replicas: len(t.Partitions[0].Replicas)}
		original, err := p.view.original(t.Name, t.mark)
		if err != nil {
			topic.Failure = conditionOf(err)
			topics = append(topics, topic)
			continue
		}
		topic.SourceReplicas = replicasOf(original)
		entry := p.entry(t.Topic)
		for index := range int32(len(original.Partitions)) {
			log, hasLog := originals[t.Name].Partitions[index]
			last, hasStable := stable.Lookup(t.Name, index)
			o := plan.Original{Start: log.Start, Stable: last.Offset, End: log.End, Err: cmp.Or(log.Err, last.Err)}
			if !hasLog || !hasStable {
				o.Err = cmp.Or(originals[t.Name].Err, unlisted, errUnanswered)
			}
			at := topicpartition.Of(t.Name, index)
			topic.Copies = append(topic.Copies, plan.Copy{
				Original: o, Report: reports[at], Begin: entry.Partitions[index].Start, Start: logs[at].Start,
				OwnRetention: plan.OwnRetentionExplains(p.localConfigs(t.Name), entry.Configs, logs[at]),
				OwnEnd:       entry.Rewind.OwnEnd(index, p.stored.Rejoined),
			})
		}
		topics = append(topics, topic)
	}
	return topics, nil
}

// readUnexpired sets Unexpired in the copies of a topic.
func (p *pass) readUnexpired(ctx context.Context, t plan.Topic) error {
	if !slices.ContainsFunc(t.Copies, func(c plan.Copy) bool { return c.Deleted().From < c.Deleted().To }) {
		return nil
	}
	described := p.sourceConfigs(ctx, kmsg.ConfigResourceTypeTopic, []string{t.Name})[t.Name]
	if described.err != nil && !hidesConfigs(described.err) {
		return described.err
	}
	listAfter := func(ms int64) (kadm.ListedOffsets, error) {
		listed, err := kadm.NewClient(p.source).ListOffsetsAfterMilli(ctx, ms, t.Name)
		return listed, cmp.Or(err, listed.Error())
	}
	var listed, afterBackfill kadm.ListedOffsets
	var err error
	if sinceMs, known := plan.RetainedSince(described.configs, p.o.Clock.NowMs()); known {
		listed, err = listAfter(sinceMs)
	}
	if beforeMs := plan.BackfilledBefore(described.configs, p.o.Clock.NowMs()); beforeMs > 0 && err == nil {
		afterBackfill, err = listAfter(beforeMs)
	}
	if err != nil {
		return err
	}
	for index := range t.Copies {
		t.Copies[index].Unexpired = -1
		if o, found := listed.Lookup(t.Name, int32(index)); found {
			t.Copies[index].Unexpired = o.Offset
		}
		start := t.Copies[index].Original.Start
		if o, found := afterBackfill.Lookup(t.Name, int32(index)); found && o.Offset > start {
			t.Copies[index].Unexpired = start
		}
	}
	return nil
}

// auditGroups compares the groups that have offsets in the audited copies on either cluster.
func (p *pass) auditGroups(ctx context.Context, here, there clusterGroups, logs plan.Logs, result *dataAudit) (found []status.Finding, failed error) {
	var names []string
	firsts := map[topicpartition.Name]int64{}
	for _, t := range result.topics {
		if t.Switched || t.Failure.State != "" {
			continue
		}
		names = append(names, t.Name)
		for index, c := range t.Copies {
			at := topicpartition.Of(t.Name, int32(index))
			if _, known := logs[at]; !known { // its groups would pass for equal
				failed = cmp.Or(failed, error(status.Blocked.Because("the offsets of %s here are unknown", at)))
			}
			if c.Original.Err == nil {
				firsts[at] = max(c.Original.Start, c.Begin)
			}
		}
	}
	has := sortedSet(names)
	unlisted := slices.DeleteFunc(here.sorted(), func(g plan.Group) bool {
		_, listed := there.states[g]
		return listed || len(within(here.positions[g], has)) == 0
	})
	failed = cmp.Or(failed, atSource(there.read(ctx, p.source, unlisted)))
	moved := p.stored.movedGroups()
	for _, g := range slices.Compact(slices.SortedFunc(slices.Values(slices.Concat(there.sorted(), here.sorted())), plan.Group.Compare)) {
		a := plan.GroupAudit{
			Group: g, Source: within(there.positions[g], has), Local: within(here.positions[g], has),
			Excluded: p.excludes(g.Name), Moved: moved[g.Name], Denied: there.denied[g], WasCopied: p.memory.seen[g] != nil,
		}
		if len(a.Source)+len(a.Local) == 0 {
			continue
		}
		a.QueueOnlyHere = len(a.Source) == 0 && p.isQueueOnlyHere(ctx, g)
		_, a.RunsHere = plan.Ahead(within(here.positions[g], p.stored.hasMoved), there.positions[g])
		var unknownThere, unknownHere error
		result.activeThere[g.Name], a.ActiveThere, unknownThere = there.activity(ctx, p.source, g, has)
		a.ActiveHere, _, unknownHere = here.activity(ctx, p.local, g, has)
		failed = cmp.Or(failed, atSource(unknownThere), unknownHere)
		for at, lag := range there.lags[g] {
			if has(at.Topic) && !a.ActiveThere {
				a.Finished += max(0, result.ends[at]-a.Source[at].Offset-lag)
			}
		}
		if a.Finished > 0 {
			if _, err := p.withFinished(ctx, g, a.Source); err == nil { // then the mirror copies them
				a.Finished = 0
			}
		}
		result.audit.Groups++
		found = append(found, a.Findings(logs, firsts)...)
	}
	return found, failed
}
