package mirroring

import (
	"context"
	"reflect"
	"sync"

	"sluice/addon/mirror/status"
	"sluice/broker/service"
	"sluice/internal/wake"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
)

// Copiers is a service that keeps one copier running for each mirror, so that no source delays another.
type Copiers struct {
	o       *Options
	changed wake.Signal

	mu   sync.Mutex // only Step and End change runs, so they read it without the lock
	runs map[string]*copierRun
}

// copierRun is a copier under one definition.
type copierRun struct {
	copier     *copier
	definition definition.Definition
	changed    wake.Signal
	stop       func() // returns when run has
}

func newCopiers(o *Options) *Copiers {
	return &Copiers{o: o, changed: wake.NewSignal(), runs: map[string]*copierRun{}}
}

// Step implements service.Service.
func (c *Copiers) Step(ctx context.Context) (service.Due, error) {
	configs := clusterConfigs(c.o.Image())
	for name := range c.runs {
		if mirror.GoalIn(configs, name) == "" {
			c.remove(name)
		}
	}
	for _, name := range mirror.Names(configs) {
		d, invalid := definition.Read(configs, name)
		d = forCopying(d)
		switch r := c.runs[name]; {
		case r == nil:
			c.start(ctx, newCopier(c.o, name), d, invalid)
		case !reflect.DeepEqual(r.definition, d):
			r.stop()
			c.start(ctx, r.copier, d, invalid)
		default:
			r.changed.Notify()
		}
	}
	return service.On(c.changed), nil
}

// forCopying removes the requests of a planned stop, which only the supervisor acts on. They change
// several times during a stop. If each change began the copiers' checks again, a stop over a slow link
// would never find them running.
func forCopying(d definition.Definition) definition.Definition {
	if d.Goal.Drains() {
		d.Goal = mirror.Run
	}
	if d.Spec.Stage != nil && d.Spec.Stage.Goal.Drains() {
		d.Spec.Stage = nil
	}
	d.Spec.LiftFences = false
	return d
}

func (c *Copiers) start(ctx context.Context, one *copier, d definition.Definition, invalid error) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	r := &copierRun{copier: one, definition: d, changed: wake.NewSignal(), stop: func() {
		cancel()
		running.Wait()
	}}
	one.reset(d.Goal)
	running.Go(func() { one.run(ctx, d, invalid, r.changed) })
	c.mu.Lock()
	defer c.mu.Unlock()
	c.runs[d.Name] = r
}

func (c *Copiers) remove(name string) {
	c.runs[name].stop()
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.runs, name)
}

// End implements service.Service.
func (c *Copiers) End() {
	for name := range c.runs {
		c.remove(name)
	}
}

// Failures implements service.Service.
func (c *Copiers) Failures() (all []service.ItemFailure) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range c.runs {
		all = append(all, r.copier.failures()...)
	}
	return all
}

// report adds nothing about an earlier definition, so a command that has changed one sees only its effect.
func (c *Copiers) report(d definition.Definition, to *status.Report) {
	c.mu.Lock()
	r := c.runs[to.Name]
	c.mu.Unlock()
	if r != nil && reflect.DeepEqual(r.definition, forCopying(d)) {
		r.copier.report(to)
	}
}
