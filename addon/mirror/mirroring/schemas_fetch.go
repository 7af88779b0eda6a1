package mirroring

// A consumer here could not decode a record that arrives before its schema. So a fetcher holds back the batches
// that use an unknown schema, and asks for a copy of the registry. Package schemagate decides which are held.

import (
	"context"
	"fmt"
	"maps"
	"sync"

	"sluice/addon/mirror/schemagate"
	"sluice/addon/mirror/status"
	"sluice/addon/registry/schemas"
	"sluice/broker/service"
	"sluice/internal/retry"
	"sluice/protocol/ext/mirror/definition"
	"sluice/protocol/schemawire"
)

// schemaWaits runs the copies that one broker's fetchers of a mirror wait for, one at a time. A fetcher joins the
// next copy, never the one in progress, which may have read the source before its record's schema was registered.
type schemaWaits struct {
	o      *Options
	source definition.Source
	queue  *service.Queue[struct{}] // its one item is due while next is set

	mu   sync.Mutex
	gate *schemagate.Gate
	next *schemaRequest // nil while no fetcher has asked for another
}

// schemaRequest is what the fetchers ask of one copy.
type schemaRequest struct {
	asked map[schemagate.Use]bool // grows until the copy begins
	done  chan struct{}
	err   error // set before done is closed
}

func newSchemaWaits(ctx context.Context, o *Options, d definition.Definition, background func(func())) *schemaWaits {
	s := &schemaWaits{o: o, source: d.Source, gate: schemagate.New()}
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
func (s *schemaWaits) held(topic string, batches []byte) map[schemagate.Use]bool {
	uses := map[schemagate.Use]bool{}
	schemagate.AddUses(uses, topic, batches)
	s.mu.Lock()
	defer s.mu.Unlock()
	nowMs := s.o.Clock.NowMs()
	maps.DeleteFunc(uses, func(u schemagate.Use, _ bool) bool { return !s.gate.Holds(u, nowMs) })
	return uses
}

// await returns nil once this cluster has every schema that the source had at the call.
func (s *schemaWaits) await(ctx context.Context, uses map[schemagate.Use]bool) error {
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

func (s *schemaWaits) join(uses map[schemagate.Use]bool) *schemaRequest {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next == nil {
		s.next = &schemaRequest{asked: map[schemagate.Use]bool{}, done: make(chan struct{})}
	}
	maps.Copy(s.next.asked, uses)
	return s.next
}

func (s *schemaWaits) wanted() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.next != nil
}

func (s *schemaWaits) handle(ctx context.Context, _ struct{}) (progress bool, _ error) {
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

// copy copies the registry, and opens the gate for the asked uses whose schemas are then here.
func (s *schemaWaits) copy(ctx context.Context, asked map[schemagate.Use]bool) error {
	kafka, local, err := s.o.Clients(ctx)
	if err != nil {
		return err
	}
	defer kafka.Close()
	if local == nil { // this broker can import nothing, so the schemas come with the supervisor's next copy
		s.copied(asked, schemas.Contents{})
		return nil
	}
	result, err := s.o.copyRegistry(ctx, s.source, local)
	switch {
	case !result.sourceRead: // a registry that is down must not hold the records whose schemas are here
		s.admit(asked, presentIn(ctx, local, asked))
	case len(result.refused) > 0: // nor must a conflict in other schemas
		s.admit(asked, result.agreed(presentIn(ctx, local, asked)))
	}
	if err != nil {
		return err
	}
	s.copied(asked, result.theirs)
	return nil
}

// agreed removes from present the IDs that may be another schema's here: the refused ones, and those
// that the source lacks.
func (c registryCopy) agreed(present map[schemawire.Ref]bool) map[schemawire.Ref]bool {
	ids := idsOf(c.theirs)
	for _, v := range c.refused {
		delete(ids, v.ID)
	}
	maps.DeleteFunc(present, func(ref schemawire.Ref, _ bool) bool { return !ref.HasGUID && !ids[ref.ID] })
	return present
}

// admit lets the records of the present schemas pass, although the copy has failed.
func (s *schemaWaits) admit(asked map[schemagate.Use]bool, present map[schemawire.Ref]bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.gate.Present(asked, func(ref schemawire.Ref) bool { return present[ref] })
}

func (s *schemaWaits) copied(asked map[schemagate.Use]bool, theirs schemas.Contents) {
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
