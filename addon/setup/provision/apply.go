package provision

// A cluster syncs each change before it responds, and serves one request of a connection at a time. So the steps of
// a large file overlap, on several connections, and share those syncs.

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"sluice/addon/registry/schemas"
	"sluice/client"
	"sluice/client/queue"
)

// How many steps overlap, unless they share their requests. A new queue waits for four syncs in turn, so it takes
// more queues to share as much.
const (
	maxSteps  = schemas.MaxRequests
	maxQueues = 4 * maxSteps
)

// A connection is a client of the cluster.
type connection struct {
	kafka  *kgo.Client
	admin  *kadm.Client
	queues *queue.Client
}

// A turn says which earlier steps a step must follow. With the zero value, that is all of them.
type turn struct {
	phase int // steps overlap only within one
	// A step follows those that change what it changes or needs, and those that need what it changes.
	changes string
	needs   []string
	// inOrder makes a registration wait until the registry has queued the previous one, so that IDs are in the file's order.
	inOrder bool
}

// overlapping returns a plan whose steps get the turn of their entry, in a new phase.
func overlapping[E any](p *planner, plan func(context.Context, E) error, of func(E) turn) func(context.Context, E) error {
	p.phases++
	phase := p.phases
	return func(ctx context.Context, entry E) error {
		first := len(p.plan.Steps)
		err := plan(ctx, entry)
		for i := first; i < len(p.plan.Steps); i++ {
			s := &p.plan.Steps[i]
			s.turn = of(entry)
			s.turn.phase, s.turn.inOrder = phase, s.turn.inOrder && s.Action == "register"
		}
		return err
	}
}

// Apply runs the steps, and calls done for each that has succeeded, in order unless one has failed. It adds a step
// that it skips to Notes.
func (p *Plan) Apply(ctx context.Context, done func(Step)) error {
	extra := &pool{first: p.connection, idle: make(chan *connection, maxQueues), slots: semaphore.NewWeighted(maxQueues)}
	defer extra.close()
	for rest := p.Steps; len(rest) > 0; {
		count := 1
		for count < len(rest) && rest[0].turn.phase != 0 && rest[count].turn.phase == rest[0].turn.phase {
			count++
		}
		if err := p.applyPhase(ctx, rest[:count], extra, done); err != nil {
			return err
		}
		rest = rest[count:]
	}
	return nil
}

func (p *Plan) applyPhase(ctx context.Context, steps []Step, extra *pool, done func(Step)) error {
	finish := func(i int, err error) error {
		s := steps[i]
		switch {
		case errors.Is(err, errOvertaken): // no failure: a later run would not seed the topic either
			s.Action, s.Detail = "skip", err.Error()
			p.Notes = append(p.Notes, s.place.Wrap(errors.New(s.String())).Error())
		case err != nil:
			return s.place.Wrap(err)
		case s.outcome != nil:
			s.Detail = *s.outcome
			steps[i] = s
		}
		done(s)
		return nil
	}
	finished := make([]bool, len(steps))
	if len(steps) >= client.Many {
		for i, r := range overlap(ctx, steps, extra) {
			<-r.ended
			finished[i] = finish(i, r.err) == nil
		}
	}
	// A step may have failed only because it overlapped, as where the cluster limits connections or rates.
	for i, s := range steps {
		if finished[i] {
			continue
		}
		extra.close()
		if err := finish(i, s.run(ctx, p.connection)); err != nil {
			return err
		}
	}
	return nil
}

var errNotBegun = errors.New("another step has failed")

// A result is that of a step which overlaps others.
type result struct {
	queued, ended chan struct{}
	err           error // set before ended is closed
}

// overlap starts steps in the background. None begins once another has failed.
func overlap(ctx context.Context, steps []Step, extra *pool) []*result {
	results := make([]*result, len(steps))
	for i := range results {
		results[i] = &result{queued: make(chan struct{}), ended: make(chan struct{})}
	}
	go func() {
		var running errgroup.Group // the results say when it is done
		running.SetLimit(2 * client.NamesPerRead)
		var failed atomic.Bool
		for i, awaited := range predecessors(steps, results) {
			running.Go(func() error {
				s, r := steps[i], results[i]
				queued := sync.OnceFunc(func() { close(r.queued) })
				defer close(r.ended)
				defer queued()
				for _, event := range awaited {
					<-event
				}
				ctx := ctx
				if s.turn.inOrder {
					ctx = schemas.WhenQueued(ctx, queued)
				}
				r.err = extra.use(ctx, s, func(c *connection) error {
					if failed.Load() {
						return errNotBegun
					}
					return s.run(ctx, c)
				})
				if ignore(r.err, errOvertaken) != nil {
					failed.Store(true)
				}
				return nil
			})
		}
	}()
	return results
}

// predecessors returns the events that each step waits for.
func predecessors(steps []Step, results []*result) [][]chan struct{} {
	awaited := make([][]chan struct{}, len(steps))
	changed, needed := map[string][]chan struct{}{}, map[string][]chan struct{}{} // the ends of steps, by name
	var previous []chan struct{}
	for i, s := range steps {
		name, ended := s.turn.changes, results[i].ended
		awaited[i] = slices.Concat(changed[name], needed[name])
		for _, other := range s.turn.needs {
			awaited[i] = append(awaited[i], changed[other]...)
			needed[other] = append(needed[other], ended)
		}
		if s.turn.inOrder {
			awaited[i] = append(awaited[i], previous...)
			previous = []chan struct{}{results[i].queued}
		}
		changed[name], needed[name] = []chan struct{}{ended}, nil
	}
	return awaited
}

// A pool has the connections of the steps that overlap. It opens them as they are needed.
type pool struct {
	first *connection
	slots *semaphore.Weighted
	idle  chan *connection
}

func (p *pool) use(ctx context.Context, s Step, run func(*connection) error) error {
	if s.batched {
		return run(p.first)
	}
	weight := int64(maxQueues / maxSteps)
	if s.Kind == "queue" {
		weight = 1
	}
	if err := p.slots.Acquire(ctx, weight); err != nil {
		return err
	}
	defer p.slots.Release(weight)
	var c *connection
	select {
	case c = <-p.idle:
	default:
		kafka, err := kgo.NewClient(p.first.kafka.Opts()...) // it dials at its first request
		if err != nil {
			return err
		}
		c = &connection{kafka, kadm.NewClient(kafka), p.first.queues.Using(kafka)}
	}
	defer func() { p.idle <- c }()
	return run(c)
}

// close closes the connections, none of which may be in use.
func (p *pool) close() {
	for len(p.idle) > 0 {
		(<-p.idle).kafka.Close()
	}
}
