package mirroring

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/mirror/mirrors"
	"sluice/addon/mirror/plan"
	"sluice/addon/mirror/status"
	"sluice/addon/registry/schemas"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

// pass is one look at a mirror. Each step reads a view of both clusters, has package plan decide, and
// carries out the result.
type pass struct {
	o          *Options
	name       string
	definition definition.Definition
	selects    func(topic string) bool // by the definition's patterns
	excludes   func(group string) bool
	store      store
	local      *kgo.Client
	source     *kgo.Client     // nil if it is not to be contacted
	registry   *schemas.Client // this node's, or nil
	memory     *memory
	// background runs work until the supervisor closes. It is nil in an audit on request.
	background func(work func(context.Context))
	// contacting precedes the first request to the source, and done follows it. It is nil like background.
	contacting func() (done func())

	image   *metadata.Image
	topics  []markedTopic // the mirror's, in image
	stored  storedMirror
	entries map[string]*storedTopic // by topic ID; nil until load has read them
	scope   plan.Scope              // what the operator has asked to switch over
	view    sourceView
	origins []mirrors.Mirror // the source's own mirrors; nil until a step needs them
	// readers has the local groups' positions by topic, as they were after this pass's cuts. It is nil
	// until readersOf needs it.
	readers map[string]map[plan.Group]plan.Positions
	// spared is how long the pass has written offsets here or waited for schemas, which costs the
	// source's brokers nothing.
	spared time.Duration

	found findings
	slow  *findings // of the steps that run every slowInterval; the passes in between repeat them
	// hurried means that the pass has changed something whose effect the next one must see.
	hurried bool
	drained bool          // as in status.Overview
	audit   *status.Audit // nil unless a stop is waiting
	// auditedACLs is the plan behind this pass's audit of the ACLs. It is empty in a forced stop.
	auditedACLs plan.ACLPlan
}

// findings are what steps have to tell the operator.
type findings struct {
	fewerReplicas  []string // as in status.Overview
	problems       []status.Problem
	notes, waiting []string
}

// check notes a failure, and reports whether there was none.
func (f *findings) check(subject string, err error) bool {
	if err != nil {
		f.problems = append(f.problems, status.Problem{Subject: subject, Condition: conditionOf(err)})
	}
	return err == nil
}

func (f *findings) note(format string, args ...any) {
	f.notes = append(f.notes, fmt.Sprintf(format, args...))
}

func (f *findings) add(more findings) {
	f.problems = append(f.problems, more.problems...)
	f.notes = append(f.notes, more.notes...)
}

func (p *pass) check(subject string, err error) bool { return p.found.check(subject, err) }

func (p *pass) note(format string, args ...any) { p.found.note(format, args...) }

func (p *pass) wait(format string, args ...any) {
	p.found.waiting = append(p.found.waiting, fmt.Sprintf(format, args...))
}

// began is check for a step whose effect the next pass must see.
func (p *pass) began(subject string, err error) {
	if p.check(subject, err) {
		p.hurried = true
	}
}

func (p *pass) pause(took time.Duration) time.Duration {
	switch {
	case p.hurried:
		return hurriedPause
	case len(p.found.problems) > 0:
		return usualPause
	case p.source == nil || p.stored.Switch != nil:
		return restingPause
	case p.scope.Goal.Drains():
		return stoppingPause
	}
	return min(max(usualPause, restFactor*(took-p.spared)), restingPause)
}

func (p *pass) run(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, passTimeout)
	defer cancel()
	if !p.check(localSubject, p.load(ctx)) || !p.check(localSubject, p.prune(ctx)) || !p.check(localSubject, p.rejoin(ctx)) {
		return
	}
	p.scope = plan.ScopeOf(p.definition.Goal, p.definition.Spec.Stage, p.stored.hasMoved)
	p.rewindAll(ctx) // even without the source: the partitions may be offline
	switch {
	case p.stored.Switch != nil:
	case p.scope.Goal == mirror.Force, plan.ForgottenStop(p.definition.Goal, p.stored.Cluster, len(p.topics)):
		p.began(localSubject, p.decide(ctx))
	case p.source != nil:
		p.follow(ctx)
	}
	p.check(localSubject, p.finish(ctx))
}

// load reads this cluster's state of the mirror.
func (p *pass) load(ctx context.Context) (err error) {
	p.topics = markedTopics(p.image, p.name)
	p.stored, err = p.store.readMirror(ctx)
	if err != nil {
		return err
	}
	p.entries, err = p.store.topics.All(ctx)
	return err
}

// entry returns what is stored about a topic, which may be nothing.
func (p *pass) entry(t *metadata.Topic) *storedTopic {
	return cmp.Or(p.entries[t.ID.String()], &storedTopic{})
}

// storedTopics yields the topics that exist and have an entry, in the order of their keys.
func (p *pass) storedTopics(yield func(*metadata.Topic, *storedTopic) bool) {
	for _, key := range slices.Sorted(maps.Keys(p.entries)) {
		id, _ := uuid.Parse(key) // only updateTopic makes keys
		if t, exists := p.image.TopicByID(id); exists && !yield(t, p.entries[key]) {
			return
		}
	}
}

// readSource sets view.
func (p *pass) readSource(ctx context.Context) (err error) {
	// The client's retries against a frozen source would outlast the minute that a command waits for a report.
	const patience = dialTimeout + requestTimeout
	bounded, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if p.contacting != nil {
		defer p.contacting()()
	}
	p.view, err = describeSource(bounded, p.source, nil)
	if err != nil && bounded.Err() != nil && ctx.Err() == nil {
		return status.Unreachable.Because("the source has not responded within %s", patience)
	}
	if err != nil {
		return atSource(err)
	}
	return atSource(p.view.askByName(ctx, p.source, namesOf(p.topics)))
}

// follow copies everything but the records. ACLs and schemas come first, because records need them.
func (p *pass) follow(ctx context.Context) {
	if !p.check(status.SourceSubject, p.readSource(ctx)) || !p.check(status.SourceSubject, p.identify(ctx)) {
		p.memory.quiet = plan.Quiet{}
		return
	}
	if !p.check(localSubject, p.skipUncopiedSchemaIDs(ctx)) {
		return
	}
	final := p.memory.quiet.Elapsed(p.scope.Goal, p.o.Clock.Elapsed())
	last := final && p.scope.Goal == mirror.Stop
	retry := len(p.slow.problems) > 0 || slices.ContainsFunc(p.memory.settings, status.Finding.Blocks)
	// A wide right that is here already would open a new copy until its DENY arrives.
	needsACLs := p.definition.Spec.ACLs && p.meetsNewTopic()
	slowDue := last || retry || needsACLs || p.o.Clock.Elapsed() >= p.memory.slowDue
	if slowDue {
		*p.slow = findings{}
		p.slow.check(aclsSubject, p.copyACLs(ctx))
		p.copyConfigs(ctx)
		clear(p.memory.configured)
		p.memory.stateDenied = false
		p.memory.slowDue = p.o.Clock.Elapsed() + slowInterval
	}
	p.followSchemas(ctx, slowDue)
	p.copyTopics(ctx)
	p.check("group offsets", p.copyGroups(ctx, last))
	if slowDue {
		p.noteLocalQueues(ctx)
	}
	p.found.add(*p.slow)
	p.noteGroups()
	p.drained = p.scope.Goal.Drains() && p.stayedQuiet(ctx, slowDue) && final
	if p.drained && last {
		p.began(localSubject, p.decide(ctx))
	}
}

// identify ties the mirror to the cluster that it reaches first.
func (p *pass) identify(ctx context.Context) (err error) {
	if p.stored.Cluster == "" {
		p.stored, err = p.store.updateMirror(ctx, func(m *storedMirror) {
			if m.Cluster == "" {
				m.Cluster = p.view.cluster
			}
		})
	}
	if err == nil && p.stored.Cluster != p.view.cluster {
		return otherCluster(p.view.cluster, p.stored.Cluster)
	}
	return err
}
