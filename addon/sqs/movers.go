package sqs

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"sluice/broker/peer/localclient"
	"sluice/broker/security/audit"
	"sluice/broker/service"
	"sluice/internal/auth/acl"
	"sluice/internal/wake"
	"sluice/protocol/ext/owntopic"
)

const (
	// lookInterval is how often Movers looks for what no signal announces: a deleted queue, or an update
	// that was committed after its writer's timeout.
	lookInterval = time.Minute
	// handOverTimeout is the time after the end of a turn in which a mover may finish its batch and store
	// its progress. It may hold up a shutdown.
	handOverTimeout = 2 * time.Second
)

// MoversPlacement chooses the broker that hears of every update of the tasks at once. It need not serve
// the SQS endpoint.
var MoversPlacement = service.LeaderOf(owntopic.ServiceState)

// Movers is the service that runs the cluster's move tasks, each on a goroutine.
type Movers struct {
	options Options
	changed wake.Signal // the stored tasks, or running

	movers sync.WaitGroup

	mu      sync.Mutex
	running map[string]bool // the IDs of the tasks that have a goroutine in movers
	err     error           // of the movers that have returned since the last step
}

// NewMovers returns the service. changed must follow each update of the state on this broker.
func NewMovers(o Options, changed wake.Signal) *Movers {
	return &Movers{options: o, changed: changed, running: map[string]bool{}}
}

// Step starts the active tasks that have no mover, and removes the tasks of deleted queues. The movers
// run until ctx ends.
func (m *Movers) Step(ctx context.Context) (service.Due, error) {
	// This precedes the read, so that a task whose mover has returned is read with its last report.
	running, err := m.takeResults()
	if err != nil {
		return service.Due{}, err // the frame's pause precedes the next attempt at those tasks
	}
	s := m.server(ctx)
	all, err := s.moves().All(ctx)
	maps.DeleteFunc(all, func(name string, stored *queueMoves) bool {
		return s.lookUp(name).storedTasks(stored) != nil && (!stored.active() || running[stored.Tasks[0].ID])
	})
	if len(all) > 0 {
		// This follows the read, so that the metadata has the queues and ACLs that the tasks' starters saw.
		if err := m.options.CatchUp(ctx); err != nil {
			return service.Due{}, err
		}
	}
	for name, stored := range all {
		switch source := s.lookUp(name); {
		case source.storedTasks(stored) == nil:
			err = errors.Join(err, s.dropMoves(ctx, name, stored.Queue))
		case stored.active() && !running[stored.Tasks[0].ID]:
			if failed := m.start(ctx, source, stored); failed != nil {
				return service.Due{}, failed
			}
		}
	}
	return service.After(lookInterval).OrOn(m.changed), err
}

// server returns a Server without an endpoint, whose retries end with ctx.
func (m *Movers) server(ctx context.Context) *Server {
	return &Server{Options: m.options, stopping: ctx}
}

// End waits for the movers of a turn that has ended.
func (m *Movers) End() {
	m.movers.Wait()
	_, _ = m.takeResults() // the tasks are another turn's now
}

func (m *Movers) takeResults() (running map[string]bool, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	err = m.err
	m.err = nil
	return maps.Clone(m.running), err
}

// start makes the first check-in itself, so that the service goes on failing while the state takes no report.
func (m *Movers) start(turn context.Context, source *queue, stored *queueMoves) error {
	user := localclient.User{Name: stored.User.Name, TokenAuthenticated: stored.User.TokenAuthenticated, Addr: stored.User.Addr}
	task := stored.Tasks[0]
	actor := audit.Actor{Principal: acl.UserNamed(user.Name), Host: user.Addr, Listener: portName, Request: "move task " + task.ID}
	ctx, cancel := outlast(turn, handOverTimeout)
	one := &mover{call: &call{Server: m.server(ctx), ctx: ctx, user: user, actor: actor}, turn: turn, source: source, task: task}
	if _, err := one.checkIn(); err != nil {
		cancel()
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.running[task.ID] = true
	m.movers.Go(func() {
		defer cancel()
		m.finish(task.ID, one.run())
	})
	return nil
}

func (m *Movers) finish(id string, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.running, id)
	m.err = errors.Join(m.err, err)
	m.changed.Notify()
}

// outlast returns a context that ends some time after its parent.
func outlast(parent context.Context, by time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(parent))
	unwatch := context.AfterFunc(parent, func() {
		grace, release := context.WithTimeout(ctx, by)
		defer release()
		<-grace.Done()
		cancel()
	})
	return ctx, func() {
		unwatch()
		cancel()
	}
}
