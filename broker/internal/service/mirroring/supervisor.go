package mirroring

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"

	"sluice/internal/client/mirrors"
	"sluice/internal/client/offsets"
	"sluice/internal/client/schemas"
	"sluice/internal/clock"
	"sluice/internal/mirror"
	"sluice/internal/mirror/definition"
	"sluice/internal/wake"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

const (
	// The pause after a pass: when it has begun something, during a planned stop, otherwise, and when the
	// source is not contacted.
	hurriedPause, stoppingPause, usualPause, restingPause = 200 * time.Millisecond, time.Second, 5 * time.Second, 30 * time.Second
	// restFactor times its duration follows a usual pass at least, to spare a large source.
	restFactor  = 10
	passTimeout = 5 * time.Minute
	// slowInterval applies to configs, ACLs and schemas.
	slowInterval = 30 * time.Second

	localSubject = "this cluster"
)

// supervisor looks after one mirror, in passes. Each pass compares the two clusters and takes the steps that
// their state calls for, so a pass on another broker continues where this one has failed.
type supervisor struct {
	o     *Options
	name  string
	store store

	groups int                     // whose offsets it has last copied
	logged map[mirror.Problem]bool // the last pass's problems, without their details

	mu       sync.Mutex
	overview *mirror.Overview // of the last pass under this definition; never changed
	stopped  []mirror.Partition
}

func newSupervisor(o *Options, name string) *supervisor {
	return &supervisor{o: o, name: name, store: newStore(o.State, name)}
}

// watch is a supervisor under one definition. Losing its memory only repeats or delays work.
type watch struct {
	*supervisor
	definition    definition.Definition
	local, source *kgo.Client     // source is nil if it is not to be contacted
	registry      *schemas.Client // this node's, or nil

	slow          findings // of the last slow steps
	slowDue       time.Duration
	configured    map[uuid.UUID]bool // the topics whose configs those steps have looked at
	originSchemas string             // a mirror of the source's that has copied schemas, while this one copies none
	quietEnds     offsets.Ranges     // the source's, since quietSince; nil while anything keeps a stop waiting
	quietSince    time.Duration
}

// pass is one look at a mirror.
type pass struct {
	*watch
	findings
	image   *metadata.Image
	topics  []markedTopic
	stored  storedMirror
	entries map[string]*storedTopic // by topic ID
	view    sourceView
	origins []mirrors.Mirror // the source's own mirrors; nil until a step needs them
	// hurried means that the pass has changed something whose effect the next one must see.
	hurried bool
	drained bool // as in mirror.Overview
}

// findings are what steps have to tell the operator.
type findings struct {
	problems       []mirror.Problem
	notes, waiting []string
}

// check notes a failure, and reports whether there was none.
func (f *findings) check(subject string, err error) bool {
	if err != nil {
		f.problems = append(f.problems, mirror.Problem{Subject: subject, Condition: conditionOf(err)})
	}
	return err == nil
}

// began is check for a step whose effect the next pass must see.
func (p *pass) began(subject string, err error) {
	if p.check(subject, err) {
		p.hurried = true
	}
}

func (f *findings) note(format string, args ...any) {
	f.notes = append(f.notes, fmt.Sprintf(format, args...))
}

func (f *findings) wait(format string, args ...any) {
	f.waiting = append(f.waiting, fmt.Sprintf(format, args...))
}

func (s *supervisor) reset(mirror.Goal) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.overview, s.stopped = nil, nil
}

func (s *supervisor) run(ctx context.Context, d definition.Definition, invalid error, _ wake.Signal) {
	w := &watch{supervisor: s, definition: d, configured: map[uuid.UUID]bool{}}
	var err error
	w.local, w.registry, err = s.o.Clients(ctx)
	if err != nil {
		p := &pass{watch: w}
		p.check(localSubject, err)
		p.publish()
		return // only a restart changes that
	}
	defer w.local.Close()
	if invalid == nil && d.Goal.Contacts() {
		w.source, invalid = s.o.connect(ctx, d.Source)
	}
	if w.source != nil {
		defer w.source.Close()
	}
	for ctx.Err() == nil {
		began := s.o.Clock.Elapsed()
		p := &pass{watch: w, image: s.o.Image()}
		p.check("its definition", invalid)
		p.run(ctx)
		if ctx.Err() == nil {
			p.publish()
		}
		_ = clock.Sleep(ctx, s.o.Clock, p.pause(s.o.Clock.Elapsed()-began)) // the loop looks at ctx
	}
}

func (p *pass) pause(took time.Duration) time.Duration {
	switch {
	case p.hurried:
		return hurriedPause
	case len(p.problems) > 0:
		return usualPause
	case p.source == nil || p.stored.Switch != nil:
		return restingPause
	case p.definition.Goal.Drains():
		return stoppingPause
	}
	return max(usualPause, restFactor*took)
}

func (p *pass) run(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, passTimeout)
	defer cancel()
	p.topics = markedTopics(p.image, p.name)
	if !p.check(localSubject, p.load(ctx)) {
		return
	}
	for _, t := range p.topics {
		if t.mark.Phase == mirror.Rewinding { // even without the source: the partitions may be offline
			p.began("topic "+t.Name, p.rewind(ctx, t))
		}
	}
	switch goal := p.definition.Goal; {
	case p.stored.Switch != nil:
	case goal == mirror.Force || goal == mirror.Delete:
		p.check(localSubject, p.decide(ctx, true))
	case p.source != nil:
		p.follow(ctx)
	}
	if p.stored.Switch != nil {
		p.check(localSubject, p.finish(ctx))
	}
}

// load reads the stored state, and drops that of deleted topics.
func (p *pass) load(ctx context.Context) error {
	stored, err := p.store.mirrors.Get(ctx, p.name)
	if err != nil {
		return err
	}
	if stored != nil {
		p.stored = *stored
	}
	p.entries, err = p.store.topics.All(ctx)
	if err != nil {
		return err
	}
	return p.prune(ctx)
}

// follow copies everything but the records. ACLs and schemas come first, because records need them.
func (p *pass) follow(ctx context.Context) {
	var err error
	p.view, err = describeSource(ctx, p.source, nil)
	if !p.check(mirror.SourceSubject, atSource(err)) || !p.check(mirror.SourceSubject, p.identify(ctx)) {
		p.quietEnds = nil
		return
	}
	final := p.quietEnds != nil && p.o.Clock.Elapsed()-p.quietSince >= quietTimes[p.definition.Goal]
	if final && p.definition.Goal == mirror.Stop || len(p.slow.problems) > 0 || p.o.Clock.Elapsed() >= p.slowDue || slices.ContainsFunc(p.topics, p.lacksConfigs) {
		p.slow = findings{}
		p.slow.check("ACLs", p.copyACLs(ctx))
		p.slow.check("schemas", p.copySchemas(ctx))
		p.slow.check("topic configs", p.copyConfigs(ctx))
		p.slowDue = p.o.Clock.Elapsed() + slowInterval
	}
	p.problems = append(p.problems, p.slow.problems...)
	p.notes = append(p.notes, p.slow.notes...)
	p.copyTopics(ctx)
	p.check("group offsets", p.copyGroups(ctx))
	p.drained = p.definition.Goal.Drains() && p.stayedQuiet(ctx) && final
	if p.drained && p.definition.Goal == mirror.Stop {
		p.check(localSubject, p.decide(ctx, false))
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

func (p *pass) publish() {
	const maxLines = 20
	overview := &mirror.Overview{
		SourceCluster: p.stored.Cluster, Groups: p.groups, Switch: p.stored.Switch, Stopped: p.stored.Switch != nil && len(p.topics) == 0 && p.entries != nil,
		Busy: p.hurried, Drained: p.drained, Problems: p.problems, Notes: firstOf(p.notes, maxLines), Waiting: firstOf(p.waiting, maxLines),
	}
	for _, t := range p.topics {
		overview.Topics = append(overview.Topics, mirror.Topic{Name: t.Name, ID: t.ID, SourceID: t.mark.Topic, Partitions: int32(len(t.Partitions))})
	}
	topics, partitions := p.stoppedTopics()
	overview.Topics = append(overview.Topics, topics...)
	p.logProblems()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.overview, p.stopped = overview, partitions
}

func firstOf(lines []string, limit int) []string {
	if len(lines) <= limit {
		return lines
	}
	return append(lines[:limit:limit], fmt.Sprintf("and %d more", len(lines)-limit))
}

// logProblems logs each problem when it begins.
func (p *pass) logProblems() {
	now := map[mirror.Problem]bool{}
	for _, problem := range p.problems {
		key := mirror.Problem{Subject: problem.Subject, Condition: mirror.Condition{State: problem.State}}
		now[key] = true
		if !p.logged[key] {
			p.o.Log.Warn("mirror has a problem", zap.String("mirror", p.name), zap.String("with", problem.Subject),
				zap.String("state", string(problem.State)), zap.String("reason", problem.Detail), zap.String("next_step", problem.State.NextStep(p.name)))
		}
	}
	p.logged = now
}

func (s *supervisor) report(r *mirror.Report) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r.Overview = s.overview
	r.Partitions = append(r.Partitions, s.stopped...)
}
