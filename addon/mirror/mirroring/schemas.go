package mirroring

// The schemas. The supervisor copies them now and then, and a copier does when a record needs one.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"sync"
	"time"

	"sluice/addon/mirror/schemagate"
	"sluice/addon/mirror/status"
	"sluice/addon/registry/schemas"
	"sluice/broker/service"
	"sluice/internal/retry"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
	"sluice/protocol/schemawire"
	"sluice/replication/metadata"
)

// schemaPatience is how long a pass or a fetcher, and so all else that it copies, waits for a copy of
// the registry that it has begun.
const schemaPatience = 2 * time.Second

// RegistryMirror returns a mirror that copies schemas into this cluster, or "". Until it has stopped, a new
// schema here would take an ID that the source may issue.
func RegistryMirror(image *metadata.Image) string {
	configs := clusterConfigs(image)
	for _, name := range mirror.Names(configs) {
		d, _ := definition.Read(configs, name) // the supervisor reports the error
		if d.Source.Registry == nil {
			continue
		}
		if d.Goal == mirror.Run || d.Goal == mirror.Pause || len(markedTopics(image, name)) > 0 {
			return name
		}
	}
	return ""
}

// skipUncopiedSchemaIDs keeps a new schema here from taking an ID that copied records use for another, by
// which they would decode as something else. The mirror may not see that the source has a registry, so it
// assumes one.
func (p *pass) skipUncopiedSchemaIDs(ctx context.Context) error {
	if p.definition.Source.Registry != nil {
		return nil
	}
	return p.skipIDs(ctx, 0)
}

// schemaReport is the outcome of one of the supervisor's copies.
type schemaReport struct {
	done     chan struct{}
	findings // complete once done is closed
}

// followSchemas is the supervisor's step. The copy runs beside the passes, so that a slow registry
// delays no topic and no group.
func (p *pass) followSchemas(ctx context.Context, due bool) {
	if p.definition.Source.Registry == nil {
		return
	}
	m := p.memory
	if m.nextSchemas == nil && (due || m.schemas == nil || len(m.schemas.problems) > 0) {
		m.nextSchemas = p.beginSchemas(ctx)
	}
	if m.nextSchemas != nil && isClosed(m.nextSchemas.done) {
		m.schemas = m.nextSchemas
		m.nextSchemas = nil
	}
	if m.schemas != nil {
		p.found.add(m.schemas.findings)
	}
}

func (p *pass) beginSchemas(ctx context.Context) *schemaReport {
	report := &schemaReport{done: make(chan struct{})}
	p.background(func(ctx context.Context) {
		defer close(report.done)
		report.check("schemas", p.copySchemas(ctx, &report.findings))
	})
	patience := schemaPatience
	if p.scope.Goal.Drains() { // or an import could follow the switch-over
		patience = passTimeout
	}
	began := p.o.Clock.Elapsed()
	service.After(patience).OrOn(report.done).Wait(ctx, p.o.Clock)
	p.spared += p.o.Clock.Elapsed() - began
	return report
}

func isClosed(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}

// copySchemas may outlast its pass, so it reads only the fields that no step changes.
func (p *pass) copySchemas(ctx context.Context, notes *findings) error {
	theirs, err := p.sourceSchemas(ctx)
	if err != nil {
		return err
	}
	if len(theirs.Unreadable) > 0 {
		notes.note("the source's registry hides %d subjects from the mirror's user, such as %s", len(theirs.Unreadable), theirs.Unreadable[0])
	}
	_, err = importSchemas(ctx, p.registry, theirs.Versions)
	return err
}

// orConflict names the failure of a schema that cannot have its ID here. It keeps other errors.
func orConflict(err error) error {
	if errors.Is(err, schemas.ErrIDTaken) {
		return status.Conflict.Because("%v", err)
	}
	return err
}

func (p *pass) sourceSchemas(ctx context.Context) (schemas.Contents, error) {
	if p.registry == nil {
		return schemas.Contents{}, fmt.Errorf("broker %d has no schema registry: start every broker with --schema-registry", p.o.Self)
	}
	return p.o.sourceSchemas(ctx, p.definition.Source)
}

// sourceSchemas reads the registry of a source that has one. The error is a status.Condition.
// Only each request has a time limit, because a reading that begins again would take just as long.
func (o *Options) sourceSchemas(ctx context.Context, of definition.Source) (schemas.Contents, error) {
	from, err := o.logins().Registry(of)
	if err != nil {
		return schemas.Contents{}, err
	}
	secured, _ := from.TLS.Config() // the definition and the login file are valid
	transport := &http.Transport{DialContext: o.dialer(nil), TLSClientConfig: secured}
	defer transport.CloseIdleConnections()
	source, err := schemas.New(schemas.Options{URL: from.URL, HTTP: &http.Client{Transport: transport, Timeout: requestTimeout}, Authorize: from.Login.Authorize})
	if err != nil {
		return schemas.Contents{}, atSource(err)
	}
	contents, err := source.Contents(ctx)
	if refused, ok := errors.AsType[*schemas.Error](err); ok && (refused.Status == http.StatusUnauthorized || refused.Status == http.StatusForbidden) {
		return contents, status.Denied.Because("%v", err)
	}
	return contents, atSource(err)
}

// importSchemas adds the versions that this cluster lacks, with their IDs. A conflict must not keep the other
// subjects out, so it returns that error after adding them, with the versions that it could not add.
func importSchemas(ctx context.Context, local *schemas.Client, versions []schemas.Stored) (refused []schemas.Stored, err error) {
	ctx, cancel := context.WithTimeout(ctx, passTimeout)
	defer cancel()
	for range 3 { // another broker that imports the same version can end the subject's IMPORT mode in between
		var d schemas.Difference
		d, err = local.Compare(ctx, versions)
		if err == nil {
			err = local.Import(ctx, d.Lacking)
		}
		if err == nil {
			return d.Refused, orConflict(d.Conflict)
		}
		if errors.Is(err, schemas.ErrIDTaken) {
			break
		}
	}
	return nil, orConflict(err)
}

// schemaCopier copies the registry for the fetchers of one mirror, one copy at a time. A fetcher joins the next
// copy, never the one in progress, which may have read the source before its record's schema was registered.
type schemaCopier struct {
	o      *Options
	source definition.Source
	queue  *service.Queue[struct{}]

	mu   sync.Mutex
	gate *schemagate.Gate
	next *schemaCopy // nil while no fetcher has asked for another
}

type schemaCopy struct {
	asked map[schemagate.Use]bool
	done  chan struct{}
	err   error // set before done is closed
}

func newSchemaCopier(ctx context.Context, o *Options, d definition.Definition, background func(func())) *schemaCopier {
	s := &schemaCopier{o: o, source: d.Source, gate: schemagate.New()}
	s.queue = service.NewQueue(ctx, service.Work[struct{}]{
		Name:    func(struct{}) string { return "copy of the schemas of mirror " + d.Name },
		Handle:  s.handle,
		Then:    func(item struct{}) { s.queue.Set(item, s.wanted()) },
		Workers: func() int { return 1 },
		Backoff: func() retry.Policy { return backoff },
		Clock:   o.Clock, Go: background, Log: o.Log,
	})
	return s
}

// held returns the uses in a topic's batches that must wait for the registry.
func (s *schemaCopier) held(topic string, batches []byte) map[schemagate.Use]bool {
	uses := map[schemagate.Use]bool{}
	schemagate.AddUses(uses, topic, batches)
	s.mu.Lock()
	defer s.mu.Unlock()
	nowMs := s.o.Clock.NowMs()
	maps.DeleteFunc(uses, func(u schemagate.Use, _ bool) bool { return !s.gate.Holds(u, nowMs) })
	return uses
}

// await returns nil once this cluster has every schema that the source had at the call.
func (s *schemaCopier) await(ctx context.Context, uses map[schemagate.Use]bool) error {
	next := s.join(uses)
	failed, busy := s.queue.Err(struct{}{}), s.queue.Active(struct{}{})
	s.queue.Set(struct{}{}, true)
	if failed != nil { // a registry that is down must not delay the other partitions in each round
		return failed
	}
	if !busy { // nor must a slow one
		service.After(schemaPatience).OrOn(next.done).Wait(ctx, s.o.Clock)
	}
	if isClosed(next.done) {
		return next.err
	}
	return status.Starting.Because("the next records wait for their schemas")
}

func (s *schemaCopier) join(uses map[schemagate.Use]bool) *schemaCopy {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next == nil {
		s.next = &schemaCopy{asked: map[schemagate.Use]bool{}, done: make(chan struct{})}
	}
	maps.Copy(s.next.asked, uses)
	return s.next
}

func (s *schemaCopier) wanted() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.next != nil
}

func (s *schemaCopier) handle(ctx context.Context, _ struct{}) (progress bool, _ error) {
	s.mu.Lock()
	one := s.next
	s.next = nil
	s.mu.Unlock()
	if one == nil {
		return true, nil
	}
	defer close(one.done)
	if err := s.copy(ctx, one.asked); err != nil {
		one.err = fmt.Errorf("the next records wait for their schemas: %w", err)
	}
	return one.err == nil, one.err
}

func (s *schemaCopier) copy(ctx context.Context, asked map[schemagate.Use]bool) error {
	kafka, local, err := s.o.Clients(ctx)
	if err != nil {
		return err
	}
	defer kafka.Close()
	if local == nil { // this broker can import nothing, so the schemas come with the supervisor's next copy
		s.copied(asked, schemas.Contents{})
		return nil
	}
	theirs, err := s.o.sourceSchemas(ctx, s.source)
	if err != nil {
		s.admit(asked, presentIn(ctx, local, asked))
		return err
	}
	refused, err := importSchemas(ctx, local, theirs.Versions)
	if len(refused) > 0 {
		// A refused ID may be another schema's here, and so may one that the source lacks.
		present, agreed := presentIn(ctx, local, asked), idsOf(theirs)
		for _, v := range refused {
			delete(agreed, v.ID)
		}
		maps.DeleteFunc(present, func(ref schemawire.Ref, _ bool) bool { return !ref.HasGUID && !agreed[ref.ID] })
		s.admit(asked, present)
	}
	if err != nil {
		return err
	}
	s.copied(asked, theirs)
	return nil
}

// admit lets the records of the present schemas pass, although the copy has failed.
func (s *schemaCopier) admit(asked map[schemagate.Use]bool, present map[schemawire.Ref]bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.gate.Present(asked, func(ref schemawire.Ref) bool { return present[ref] })
}

func (s *schemaCopier) copied(asked map[schemagate.Use]bool, theirs schemas.Contents) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.gate.Copied(asked, idsOf(theirs), s.o.Clock.NowMs())
}

// presentIn returns the asked schemas that a registry has. After an error it lacks some, whose records then wait.
func presentIn(ctx context.Context, registry *schemas.Client, asked map[schemagate.Use]bool) map[schemawire.Ref]bool {
	contents, _ := registry.Contents(ctx)
	ids, present := idsOf(contents), map[schemawire.Ref]bool{}
	for u := range asked {
		present[u.Ref] = ids[u.ID]
		if u.HasGUID {
			_, err := registry.ByRef(ctx, u.Ref, "")
			present[u.Ref] = err == nil
		}
	}
	return present
}

func idsOf(contents schemas.Contents) map[int32]bool {
	ids := map[int32]bool{}
	for _, v := range contents.Versions {
		ids[v.ID] = true
	}
	return ids
}
