package mirroring

import (
	"context"
	"reflect"
	"sync"

	"sluice/broker/internal/service"
	"sluice/internal/mirror"
	"sluice/internal/mirror/definition"
	"sluice/internal/wake"
)

// A worker does one service's part of one mirror.
type worker interface {
	// reset precedes each run, and forgets what holds only under the previous definition.
	reset(mirror.Goal)
	// run works until ctx ends. It is called again, after it has returned, when the definition changes.
	// invalid says why the definition's source must not be contacted, or is nil. changed follows the metadata.
	run(ctx context.Context, d definition.Definition, invalid error, changed wake.Signal)
	// report adds what the worker knows. It may be called at any time, and does not wait for run.
	report(*mirror.Report)
}

// Crew is a service that keeps one worker running for each mirror, so that no source delays another.
type Crew[W worker] struct {
	o       *Options
	hire    func(o *Options, name string) W
	changed wake.Signal

	mu     sync.Mutex // only Step and End change shifts, so they read it without the lock
	shifts map[string]*shift[W]
}

// shift is one call of a worker's run.
type shift[W worker] struct {
	worker     W
	definition definition.Definition
	changed    wake.Signal
	stop       func() // returns when run has
}

func newCrew[W worker](o *Options, hire func(*Options, string) W) *Crew[W] {
	return &Crew[W]{o: o, hire: hire, changed: wake.NewSignal(), shifts: map[string]*shift[W]{}}
}

// Step implements service.Service.
func (c *Crew[W]) Step(ctx context.Context) (service.Due, error) {
	configs := clusterConfigs(c.o.Image())
	for name := range c.shifts {
		if mirror.GoalIn(configs, name) == "" {
			c.dismiss(name)
		}
	}
	for _, name := range mirror.Names(configs) {
		d, invalid := definition.Read(configs, name)
		switch s := c.shifts[name]; {
		case s == nil:
			c.begin(ctx, c.hire(c.o, name), d, invalid)
		case !reflect.DeepEqual(s.definition, d):
			s.stop()
			c.begin(ctx, s.worker, d, invalid)
		default:
			s.changed.Notify()
		}
	}
	return service.On(c.changed), nil
}

func (c *Crew[W]) begin(ctx context.Context, w W, d definition.Definition, invalid error) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	s := &shift[W]{worker: w, definition: d, changed: wake.NewSignal(), stop: func() {
		cancel()
		running.Wait()
	}}
	w.reset(d.Goal)
	running.Go(func() { w.run(ctx, d, invalid, s.changed) })
	c.mu.Lock()
	defer c.mu.Unlock()
	c.shifts[d.Name] = s
}

func (c *Crew[W]) dismiss(name string) {
	c.shifts[name].stop()
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.shifts, name)
}

// End implements service.Service.
func (c *Crew[W]) End() {
	for name := range c.shifts {
		c.dismiss(name)
	}
}

// report adds nothing about an earlier definition, so a command that has changed one sees only its effect.
func (c *Crew[W]) report(d definition.Definition, r *mirror.Report) {
	c.mu.Lock()
	s := c.shifts[r.Name]
	c.mu.Unlock()
	if s != nil && reflect.DeepEqual(s.definition, d) {
		s.worker.report(r)
	}
}
