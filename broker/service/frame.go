package service

import (
	"context"
	"slices"
	"sync"

	"go.uber.org/zap"

	"sluice/internal/clock"
	"sluice/replication/metadata"
)

// Options connects a Frame to its node.
type Options struct {
	Self metadata.BrokerID
	// CatchUp returns nil once Apply has seen all that the controller had committed at the call.
	CatchUp func(context.Context) error
	Clock   clock.Clock
	Log     *zap.Logger
}

// Frame runs the services of one node. It is safe for concurrent use.
type Frame struct {
	o Options

	// mu is never held while a step runs or is awaited, so a service cannot delay the metadata.
	mu      sync.Mutex
	image   *metadata.Image // of the last Apply; nil before the first
	rows    []*row          // in the order of their start
	stopped bool            // set by Stop; no turn begins afterwards
}

// row is a service with its latest turn.
type row struct {
	Service
	turn *turn // nil before the first
}

// New returns a frame without services.
func New(o Options) *Frame { return &Frame{o: o} }

// Start adds services, and begins the turns that this node has. After Stop it does nothing.
func (f *Frame) Start(services ...Service) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, s := range services {
		if s.Clock == nil {
			s.Clock = f.o.Clock
		}
		f.rows = append(f.rows, &row{Service: s})
	}
	f.placeLocked()
}

// Apply begins and ends turns. The node's other components must have applied the image already, because
// a first step may follow at once. Apply does not block.
func (f *Frame) Apply(image *metadata.Image) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.image = image
	f.placeLocked()
}

func (f *Frame) placeLocked() {
	if f.stopped {
		return
	}
	for _, r := range f.rows {
		switch has := f.hasTurnLocked(&r.Service); {
		case has && !r.turn.current():
			r.turn = begin(&r.Service, f.o, r.turn)
		case !has && r.turn.current():
			r.turn.cancel()
		}
	}
}

func (f *Frame) hasTurnLocked(s *Service) bool {
	if f.image == nil {
		return s.Where == nil && s.If == nil
	}
	return (s.If == nil || s.If(f.image)) && (s.Where == nil || s.Where(f.image, f.o.Self))
}

// Stop ends the services one by one, the last first, and returns when no step runs. Once ctx has ended it
// cancels the remaining steps without waiting for them. It may be repeated.
func (f *Frame) Stop(ctx context.Context) {
	f.mu.Lock()
	f.stopped = true
	rows := f.rows
	f.mu.Unlock()
	for _, r := range slices.Backward(rows) {
		if r.turn == nil { // it no longer changes
			continue
		}
		r.turn.cancel()
		select {
		case <-r.turn.ended:
		case <-ctx.Done():
		}
	}
}

// Status is the state of a service whose turn a node has.
type Status struct {
	Name string
	// Error is the last one of the step or of an item, whichever has been failing longest. FailingMs is the
	// time since the first of those failures in a row, and at least 1. Both are zero while nothing fails.
	Error        string
	FailingMs    int64
	FailingItems int
}

// Statuses describes the services whose turn this node has, in the order of their start.
func (f *Frame) Statuses() (all []Status) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, r := range f.rows {
		if r.turn.current() {
			all = append(all, r.turn.status())
		}
	}
	return all
}

// Run runs the steps of one service on the system's clock, outside any node, until ctx ends.
func Run(ctx context.Context, log *zap.Logger, s Service) {
	f := New(Options{Clock: clock.System(), Log: log})
	f.Start(s)
	<-ctx.Done()
	f.Stop(context.WithoutCancel(ctx))
}
