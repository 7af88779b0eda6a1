package mirroring

import (
	"context"
	"reflect"
	"sync"

	"sluice/internal/addon/mirror/status"
	"sluice/internal/base/wake"
	"sluice/internal/broker/service"
	"sluice/internal/contract/mirror"
	"sluice/internal/contract/mirror/definition"
)

// A worker does one service's part of one mirror.
type worker interface {
	// reset precedes each run, and forgets what holds only under the previous definition.
	reset(mirror.Goal)
	// run works until ctx ends. It is called again, after it has returned, when the definition changes.
	// invalid says why the definition's source must not be contacted, or is nil. changed follows the metadata.
	run(ctx context.Context, d definition.Definition, invalid error, changed wake.Signal)
	// report adds what the worker knows. It may be called at any time, and does not wait for run.
	report(*status.Report)
}

// A worker that implements itemWorker makes its service fail for as long as one of its items does.
type itemWorker interface {
	failures() []service.ItemFailure
}

// Workers is a service that keeps one worker running for each mirror, so that no source delays another.
type Workers[W worker] struct {
	o         *Options
	newWorker func(o *Options, name string) W
	changed   wake.Signal

	mu   sync.Mutex // only Step and End change runs, so they read it without the lock
	runs map[string]*workerRun[W]
}

// workerRun is one call of a worker's run.
type workerRun[W worker] struct {
	worker     W
	definition definition.Definition
	changed    wake.Signal
	stop       func() // returns when run has
}

func newWorkers[W worker](o *Options, newWorker func(*Options, string) W) *Workers[W] {
	return &Workers[W]{o: o, newWorker: newWorker, changed: wake.NewSignal(), runs: map[string]*workerRun[W]{}}
}

// Step implements service.Service.
func (w *Workers[W]) Step(ctx context.Context) (service.Due, error) {
	configs := clusterConfigs(w.o.Image())
	for name := range w.runs {
		if mirror.GoalIn(configs, name) == "" {
			w.remove(name)
		}
	}
	for _, name := range mirror.Names(configs) {
		d, invalid := definition.Read(configs, name)
		switch r := w.runs[name]; {
		case r == nil:
			w.start(ctx, w.newWorker(w.o, name), d, invalid)
		case !reflect.DeepEqual(r.definition, d):
			r.stop()
			w.start(ctx, r.worker, d, invalid)
		default:
			r.changed.Notify()
		}
	}
	return service.On(w.changed), nil
}

func (w *Workers[W]) start(ctx context.Context, one W, d definition.Definition, invalid error) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	r := &workerRun[W]{worker: one, definition: d, changed: wake.NewSignal(), stop: func() {
		cancel()
		running.Wait()
	}}
	one.reset(d.Goal)
	running.Go(func() { one.run(ctx, d, invalid, r.changed) })
	w.mu.Lock()
	defer w.mu.Unlock()
	w.runs[d.Name] = r
}

func (w *Workers[W]) remove(name string) {
	w.runs[name].stop()
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.runs, name)
}

// End implements service.Service.
func (w *Workers[W]) End() {
	for name := range w.runs {
		w.remove(name)
	}
}

// Failures implements service.Service.
func (w *Workers[W]) Failures() (all []service.ItemFailure) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, r := range w.runs {
		if items, has := any(r.worker).(itemWorker); has {
			all = append(all, items.failures()...)
		}
	}
	return all
}

// report adds nothing about an earlier definition, so a command that has changed one sees only its effect.
func (w *Workers[W]) report(d definition.Definition, to *status.Report) {
	w.mu.Lock()
	r := w.runs[to.Name]
	w.mu.Unlock()
	if r != nil && reflect.DeepEqual(r.definition, d) {
		r.worker.report(to)
	}
}
