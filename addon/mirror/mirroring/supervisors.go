package mirroring

// The service that supervises all mirrors. Each mirror is an item of a service.Queue, and handling the
// item is one pass. So no source delays another, and the frame reports a mirror whose passes fail.

import (
	"context"
	"reflect"
	"sync"

	"sluice/addon/mirror/status"
	"sluice/broker/service"
	"sluice/internal/retry"
	"sluice/internal/wake"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
)

// Supervisors is the service.
type Supervisors struct {
	o       *Options
	changed wake.Signal // follows the metadata and each pass
	workers sync.WaitGroup

	mu     sync.Mutex             // only Step and End change these, so they read them without the lock
	queue  *service.Queue[string] // nil outside a turn
	byName map[string]*supervisor // each under its mirror's latest definition
}

func newSupervisors(o *Options) *Supervisors {
	return &Supervisors{o: o, changed: wake.NewSignal(), byName: map[string]*supervisor{}}
}

// Step implements service.Service.
func (s *Supervisors) Step(ctx context.Context) (service.Due, error) {
	if s.queue == nil {
		s.begin(ctx)
	}
	configs := clusterConfigs(s.o.Image())
	for name := range s.byName {
		if mirror.GoalIn(configs, name) == "" {
			s.remove(name)
		}
	}
	next := restingPause
	for _, name := range mirror.Names(configs) {
		d, invalid := definition.Read(configs, name)
		if old := s.byName[name]; old == nil || !reflect.DeepEqual(old.definition, d) {
			s.replace(name, newSupervisor(ctx, s.o, d, invalid))
		}
		pause := s.byName[name].dueAt() - s.o.Clock.Elapsed()
		if pause <= 0 {
			s.queue.Set(name, true)
			pause = usualPause
			if !s.queue.Active(name) { // the queue pauses it after a failure
				pause = hurriedPause
			}
		}
		next = min(next, pause)
	}
	return service.After(next).OrOn(s.changed), nil
}

func (s *Supervisors) begin(ctx context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queue = service.NewQueue(ctx, service.Work[string]{
		Name: func(name string) string { return "mirror " + name },
		Handle: func(_ context.Context, name string) (bool, error) {
			if current := s.find(name); current != nil {
				return true, current.runPass() // closing the supervisor cancels it
			}
			return false, nil
		},
		Then:    func(string) { s.changed.Notify() },
		Workers: func() int { return mirror.MaxMirrors },
		Backoff: func() retry.Policy { return retry.Policy{First: hurriedPause, Max: hurriedPause} }, // a pass sets its own pause
		Clock:   s.o.Clock, Go: s.workers.Go, Log: s.o.Log,
	})
}

// replace closes the previous supervisor first, so that two passes of a mirror never overlap.
func (s *Supervisors) replace(name string, next *supervisor) {
	if old := s.byName[name]; old != nil {
		old.close()
		next.memory.lasting = old.memory.lasting
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.byName[name] = next
}

func (s *Supervisors) remove(name string) {
	s.queue.Remove(name)
	s.byName[name].close()
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.byName, name)
}

// End implements service.Service.
func (s *Supervisors) End() {
	for name := range s.byName {
		s.remove(name)
	}
	s.workers.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queue = nil
}

// Failures implements service.Service.
func (s *Supervisors) Failures() []service.ItemFailure {
	s.mu.Lock()
	queue := s.queue
	s.mu.Unlock()
	if queue == nil {
		return nil
	}
	return queue.Failures()
}

func (s *Supervisors) find(name string) *supervisor {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.byName[name]
}

// report adds nothing about an earlier definition, so a command that has changed one sees only its effect.
func (s *Supervisors) report(d definition.Definition, r *status.Report) {
	if current := s.find(r.Name); current != nil && reflect.DeepEqual(current.definition, d) {
		current.report(r)
	}
}
