package mirroring

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"

	"sluice/addon/mirror/plan"
	"sluice/addon/mirror/status"
	"sluice/addon/registry/schemas"
	"sluice/internal/units"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
)

const (
	// The pause after a pass: when it has begun something, during a planned stop, otherwise, and when the
	// source is not contacted.
	hurriedPause, stoppingPause, usualPause, restingPause = 200 * time.Millisecond, time.Second, 5 * time.Second, 30 * time.Second
	// restFactor times its duration follows a usual pass, to spare a large source. restingPause limits
	// that, or one request that times out would keep all offsets waiting for minutes.
	restFactor  = 10
	passTimeout = 5 * time.Minute
	// slowInterval applies to configs, ACLs and schemas.
	slowInterval = 30 * time.Second

	localSubject = "this cluster"
)

// supervisor looks after one mirror under one definition, in passes. Each pass compares the two clusters and
// takes the steps that their state calls for, so a pass on another broker continues where this one has failed.
type supervisor struct {
	o          *Options
	definition definition.Definition
	ctx        context.Context // ends with close, or with the service's turn
	cancel     context.CancelFunc

	passing       sync.Mutex      // held during a pass, which owns these fields
	invalid       error           // why the source must not be contacted, or nil
	local, source *kgo.Client     // nil before the first pass; source stays nil if it is not to be contacted
	registry      *schemas.Client // this node's, or nil
	memory        memory

	mu       sync.Mutex
	due      time.Duration    // of the next pass, on Options.Clock
	overview *status.Overview // of the last pass; replaced, never changed
	stopped  []status.Partition
	seen     map[plan.Group]plan.Positions // as in memory

	audits  audits
	workers sync.WaitGroup // of pass.background
}

// lasting is the part of memory that outlasts a change of the definition. A forced stop is such a
// change, and cannot ask the source again.
type lasting struct {
	groups int // how many groups' offsets were last copied
	// seen has the source's offsets as last read, until the source deletes their group. Audits read its
	// keys beside the passes, so a pass replaces the map to change them.
	seen map[plan.Group]plan.Positions
	// seenTopics are those of the last read in which no group has failed, sorted. A topic that the
	// source deletes stays if its offsets had been copied.
	seenTopics []string
	// written has the positions that the mirror has last given each group.
	written map[plan.Group]plan.LastCopy
	// fallback has the positions to which a forced stop sets the groups back.
	fallback plan.Fallback
	// uncopied are the selected topics of the source that had no copy in the last pass that has reached it.
	uncopied []string
	// inherited has the values that each topic only inherited on the source, when that last described it.
	inherited map[string]map[string]string
	logged    map[status.Problem]bool // the last pass's problems, without their details
}

// memory is what one pass leaves to the next. Losing it only repeats or delays work.
type memory struct {
	lasting
	setBack map[string]string // how the groups in seen were last moved back, by name

	slow          findings // of the last slow steps
	slowDue       time.Duration
	configured    map[string]bool // the share groups whose settings have been copied since those steps
	stateDenied   bool            // the source has refused the state of share groups since those steps
	originSchemas string          // a mirror of the source's that has copied schemas, while this one copies none

	// schemas is the last copy of the registry that has ended, and nextSchemas a later one. Each may be nil.
	schemas, nextSchemas *schemaReport

	checkpoints plan.Checkpoints
	forks       map[string]*plan.Rewind // by a digest of the diverged partitions; nil where the logs share nothing

	quiet    plan.Quiet
	settings []status.Finding // of a waiting stop's last audit of ACLs, schemas and configs
	complete bool             // its last audit has found no records missing, other than accepted losses
	// activeThere are the groups that the same audit has found active on the source.
	activeThere map[string]bool
}

func newSupervisor(ctx context.Context, o *Options, d definition.Definition, invalid error) *supervisor {
	s := &supervisor{o: o, definition: d, invalid: invalid}
	s.memory = memory{configured: map[string]bool{}, setBack: map[string]string{}}
	s.memory.written = map[plan.Group]plan.LastCopy{}
	s.memory.inherited = map[string]map[string]string{}
	s.ctx, s.cancel = context.WithCancel(ctx)
	return s
}

// close returns when no pass runs, and none will.
func (s *supervisor) close() {
	s.cancel()
	s.audits.wait()
	s.passing.Lock()
	defer s.passing.Unlock()
	s.workers.Wait()
	for _, c := range []*kgo.Client{s.local, s.source} {
		if c != nil {
			c.Close()
		}
	}
}

// runPass returns the first of the pass's problems.
func (s *supervisor) runPass() error {
	s.passing.Lock()
	defer s.passing.Unlock()
	if s.ctx.Err() != nil {
		return nil
	}
	began := s.o.Clock.Elapsed()
	p := newPass(s.o, s.definition, &s.memory)
	p.background = func(work func(context.Context)) { s.workers.Go(func() { work(s.ctx) }) }
	p.contacting = func() func() { return s.publishIfSlow(p) }
	if p.check(localSubject, s.connectLocalLocked()) {
		p.check("its definition", s.connectSourceLocked())
		p.local, p.source, p.registry = s.local, s.source, s.registry
		p.run(s.ctx)
	}
	if s.ctx.Err() != nil {
		return nil
	}
	s.publish(p, p.pause(s.o.Clock.Elapsed()-began))
	if problems := p.found.problems; len(problems) > 0 {
		return fmt.Errorf("%s: %w", problems[0].Subject, problems[0].Condition)
	}
	return nil
}

func (s *supervisor) connectLocalLocked() (err error) {
	if s.local == nil {
		s.local, s.registry, err = s.o.Clients(s.ctx)
	}
	return err
}

func (s *supervisor) connectSourceLocked() (err error) {
	if s.source != nil || s.invalid != nil || !s.definition.Goal.Contacts() {
		return s.invalid
	}
	// Each pass tries again, since the operator may yet supply a login file.
	s.source, err = s.o.connectMirror(s.ctx, s.definition)
	return err
}

func newPass(o *Options, d definition.Definition, m *memory) *pass {
	p := &pass{o: o, name: d.Name, definition: d, store: newStore(o.State, d.Name), memory: m, slow: &m.slow, image: o.Image()}
	// A mirror with invalid patterns copies nothing. It can still be stopped, which then leaves nothing out.
	p.selects = func(string) bool { return true }
	if selects, err := d.Spec.Selector(); err == nil {
		p.selects = selects
	}
	p.excludes, _ = mirror.Matcher(d.Spec.ExcludeGroups)
	return p
}

// publishIfSlow shows what the first pass knows of this cluster, unless it is cancelled soon. A command that
// withdraws a stop must learn whether the mirror has switched over, and would wait for a frozen source.
func (s *supervisor) publishIfSlow(p *pass) (cancel func()) {
	const patience = 2 * time.Second
	s.mu.Lock()
	published := s.overview != nil
	s.mu.Unlock()
	if published || p.stored.Cluster == "" { // the creator of a mirror waits for the first contact
		return func() {}
	}
	overview, partitions := p.overview()
	overview.Busy, overview.Waiting = true, []string{"the source has not responded yet"}
	timer := time.AfterFunc(patience, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.overview == nil {
			s.overview, s.stopped = overview, partitions
		}
	})
	return func() { timer.Stop() }
}

// overview returns what the pass has found, and the partitions that have stopped.
func (p *pass) overview() (*status.Overview, []status.Partition) {
	const maxLines = 20
	// The commands wait while the mirror is busy, so they report a registry that fails.
	firstSchemas := p.memory.schemas == nil && p.memory.nextSchemas != nil
	overview := &status.Overview{
		SourceCluster: p.stored.Cluster, Groups: p.memory.groups, Switch: p.stored.Switch,
		Stopped: p.stored.Switch != nil && len(p.topics) == 0 && p.entries != nil, Busy: p.hurried || firstSchemas, Drained: p.drained,
		Audit: cmp.Or(p.audit, p.stored.Audit), FewerReplicas: p.found.fewerReplicas,
		Problems: p.found.problems, Notes: units.FirstOf(p.found.notes, maxLines), Waiting: units.FirstOf(p.found.waiting, maxLines),
	}
	for _, t := range p.topics {
		overview.Topics = append(overview.Topics, status.Topic{Name: t.Name, ID: t.ID, SourceID: t.mark.Topic, Partitions: int32(len(t.Partitions))})
	}
	topics, partitions := p.stoppedTopics()
	overview.Topics = append(overview.Topics, topics...)
	for _, name := range slices.Sorted(maps.Keys(p.stored.Moved)) { // only a rejoin would copy it again
		if !slices.ContainsFunc(overview.Topics, func(t status.Topic) bool { return t.Name == name }) {
			overview.Topics = append(overview.Topics, status.Topic{Name: name})
		}
	}
	for i, t := range overview.Topics {
		if p.stored.hasMoved(t.Name) {
			overview.Topics[i].Switch = p.stored.switchOf(t.Name)
		}
	}
	return overview, partitions
}

func (s *supervisor) publish(p *pass, pause time.Duration) {
	overview, partitions := p.overview()
	p.logProblems()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.overview, s.stopped = overview, partitions
	s.seen = p.memory.seen
	s.due = s.o.Clock.Elapsed() + pause
}

func (s *supervisor) dueAt() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.due
}

// logProblems logs each problem when it begins.
func (p *pass) logProblems() {
	now := map[status.Problem]bool{}
	for _, problem := range p.found.problems {
		key := status.Problem{Subject: problem.Subject, State: problem.State}
		now[key] = true
		if !p.memory.logged[key] {
			p.o.Log.Warn("mirror has a problem", zap.String("mirror", p.name), zap.String("with", problem.Subject),
				zap.String("state", string(problem.State)), zap.String("reason", problem.Detail), zap.String("next_step", problem.State.NextStep(p.name)))
		}
	}
	p.memory.logged = now
}

func (s *supervisor) report(r *status.Report) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r.Overview = s.overview
	r.Partitions = append(r.Partitions, s.stopped...)
}
