package sqs

// The stored move tasks (docs/reference/formats/topics.md).

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"time"

	"sluice/addon/sqs/sqswire"
	"sluice/broker/peer/topiclog"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/ext/queuewire"
	"sluice/protocol/uuid"
)

const (
	// forgetTimeout limits how long the services' state can delay the response to DeleteQueue.
	forgetTimeout = 2 * time.Second
)

// The statuses of a task.
const (
	running    = "RUNNING"
	cancelling = "CANCELLING"
	cancelled  = "CANCELLED"
	completed  = "COMPLETED"
	failed     = "FAILED"
)

// moves returns the tasks by the name of their source queue.
func (s *Server) moves() topiclog.Section[queueMoves] {
	return topiclog.Section[queueMoves]{Table: s.State(), Prefix: "sqs.moves/", Patience: patience}
}

type queueMoves struct {
	Queue queueIdentity `json:"queue"`
	User  moveUser      `json:"user"`  // who started the first task
	Tasks []moveTask    `json:"tasks"` // newest first; only the first can be active
}

func (m *queueMoves) active() bool { return len(m.Tasks) > 0 && m.Tasks[0].active() }

// queueIdentity tells a queue from a deleted one of the same name. The topic may outlive its queue.
type queueIdentity struct {
	Topic   uuid.UUID `json:"topic"`
	Created int64     `json:"created"`
}

func (q *queue) identity() queueIdentity {
	id := queueIdentity{Created: q.Created}
	if q.own != nil {
		id.Topic = q.own.ID
	}
	return id
}

// moveUser is a localclient.User as it is stored. No caller of the endpoint has groups.
type moveUser struct {
	Name               string     `json:"name"`
	TokenAuthenticated bool       `json:"token,omitempty"`
	Addr               netip.Addr `json:"address"`
}

type moveTask struct {
	ID          string `json:"id"`
	Status      string `json:"status"`
	Destination string `json:"destination,omitempty"` // a queue; if empty, the source of each message
	Rate        int64  `json:"rate,omitempty"`
	Moved       int64  `json:"moved"`
	ToMove      int64  `json:"toMove"`
	Failure     string `json:"failure,omitempty"`
	StartedMs   int64  `json:"startedMs"`
	ReportedMs  int64  `json:"reportedMs"` // 0 until a mover has begun
}

func (t moveTask) active() bool { return t.Status == running || t.Status == cancelling }

func (t moveTask) handle(sourceARN string) string {
	return sqswire.Task{ID: t.ID, SourceARN: sourceARN}.Handle()
}

// findTask returns an element of tasks, or nil.
func findTask(tasks []moveTask, id string) *moveTask {
	if i := slices.IndexFunc(tasks, func(t moveTask) bool { return t.ID == id }); i >= 0 {
		return &tasks[i]
	}
	return nil
}

// storedTasks returns the stored tasks if they are this queue's. Both may be nil.
func (q *queue) storedTasks(stored *queueMoves) []moveTask {
	if q == nil || stored == nil || stored.Queue != q.identity() {
		return nil
	}
	return stored.Tasks
}

// configTasks returns the tasks that format version 3 keeps in the queue's configs. None can be continued,
// because the config does not say whose rights apply.
func (q *queue) configTasks() []moveTask {
	tasks := decodeConfig[[]moveTask](q.configs[queuewire.SQSMoves])
	for i := range tasks {
		if t := &tasks[i]; t.active() {
			t.Status = failed
			t.Failure = "the broker that ran the task stopped; start another to move the rest"
		}
	}
	return tasks
}

// tasks returns the queue's tasks from both places, newest first.
func (q *queue) tasks(stored *queueMoves) []moveTask {
	own := q.storedTasks(stored)
	others := slices.DeleteFunc(q.configTasks(), func(t moveTask) bool { return findTask(own, t.ID) != nil })
	if len(others) == 0 { // the stored order does not depend on the brokers' clocks
		return own
	}
	tasks := slices.Concat(own, others)
	slices.SortStableFunc(tasks, func(a, b moveTask) int { return cmp.Compare(b.StartedMs, a.StartedMs) })
	return tasks
}

// dropMoves removes the tasks of a deleted queue, but not those of its successor.
func (s *Server) dropMoves(ctx context.Context, name string, deleted queueIdentity) error {
	return s.moves().Update(ctx, name, func(stored *queueMoves) (*queueMoves, error) {
		if stored != nil && stored.Queue == deleted {
			return nil, nil
		}
		return stored, nil
	})
}

// forgetMoves follows DeleteQueue, because a queue that is created again within a second may have the
// same identity. Movers removes the tasks of all other deleted queues, and those that this fails to.
func (c *call) forgetMoves(q *queue) {
	if _, used := c.Image().Topic(owntopic.ServiceState); used {
		ctx, cancel := context.WithTimeout(c.ctx, forgetTimeout)
		defer cancel()
		_ = c.dropMoves(ctx, q.name, q.identity())
	}
}
