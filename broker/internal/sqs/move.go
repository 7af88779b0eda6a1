package sqs

import (
	"cmp"
	"crypto/rand"
	"slices"
	"strings"
	"time"

	"sluice/broker/internal/sqs/attribute"
	"sluice/broker/internal/sqs/sqswire"
	"sluice/internal/acl"
	"sluice/internal/queue/queuewire"
)

// A move task runs on the node that started it (mover.go), but any node must be able to list or cancel
// it. So the tasks of a queue are kept in its config queuewire.SQSMoves, and the running one reports
// its progress there. A cancellation has a config of its own, which a report cannot overwrite.

const (
	maxKeptTasks    = 10  // for a queue
	maxRunningTasks = 100 // on a node
	maxMoveRate     = 500 // messages per second, if the caller sets a rate

	// A running task reports every reportInterval. After abandonedAfter without a report, its node is
	// taken to have stopped.
	reportInterval = 5 * time.Second
	abandonedAfter = time.Minute
)

// The statuses of a task.
const (
	running    = "RUNNING"
	cancelling = "CANCELLING"
	cancelled  = "CANCELLED"
	completed  = "COMPLETED"
	failed     = "FAILED"
)

// moveTask is stored as JSON, so its fields may be added to but not changed.
type moveTask struct {
	ID          string `json:"id"`
	Status      string `json:"status"`
	Destination string `json:"destination,omitempty"` // a queue; if empty, the source of each message
	Rate        int64  `json:"rate,omitempty"`
	Moved       int64  `json:"moved"`
	ToMove      int64  `json:"toMove"`
	Failure     string `json:"failure,omitempty"`
	StartedMs   int64  `json:"startedMs"`
	ReportedMs  int64  `json:"reportedMs"`
}

func (t *moveTask) active() bool { return t.Status == running || t.Status == cancelling }

// handle names the task to any node. No ID has a colon.
func (t *moveTask) handle(queue string) string { return t.ID + ":" + queue }

// tasks returns a queue's tasks as they stand at a time, newest first. Only the first can be active.
func (q *queue) tasks(nowMs int64) []moveTask {
	tasks := decodeConfig[[]moveTask](q.configs[queuewire.SQSMoves])
	for i := range tasks {
		switch t := &tasks[i]; {
		case !t.active():
		case nowMs-t.ReportedMs > abandonedAfter.Milliseconds():
			t.Status = failed
			t.Failure = errMoverStopped.Error()
		case q.configs[queuewire.SQSCancelMove] == t.ID:
			t.Status = cancelling
		}
	}
	return tasks
}

// findByARN is find for the ARN in a parameter.
func (c *call) findByARN(parameter, arn string) (*queue, error) {
	name, ok := attribute.QueueOfARN(arn)
	if !ok {
		return nil, sqswire.Invalid(parameter, arn, "It must be the ARN of a queue.")
	}
	q, err := c.find(name)
	if err == sqswire.ErrNoQueue {
		return nil, sqswire.ResourceNotFound.Errorf("The resource that you specified for the %s parameter doesn't exist.", parameter)
	}
	return q, err
}

type startMoveInput struct {
	SourceArn, DestinationArn    string
	MaxNumberOfMessagesPerSecond *int64
}

type taskHandle struct{ TaskHandle string }

func (c *call) startMessageMoveTask(in *startMoveInput) (out taskHandle, err error) {
	err = c.exclusively(func() error {
		source, err := c.findByARN("SourceArn", in.SourceArn)
		if err != nil {
			return err
		}
		task, err := c.newTask(source, in)
		if err != nil {
			return err
		}
		tasks := append([]moveTask{task}, source.tasks(task.StartedMs)...)
		if err := c.alterGroup(source.name, map[string]string{queuewire.SQSMoves: encodeConfig(tasks[:min(len(tasks), maxKeptTasks)])}); err != nil {
			return err
		}
		c.startMover(source, task)
		out.TaskHandle = task.handle(source.name)
		return nil
	})
	return out, err
}

// newTask checks that a task can start.
func (c *call) newTask(source *queue, in *startMoveInput) (task moveTask, err error) {
	if err := cmp.Or(c.require(acl.Read, source.name), c.require(acl.AlterConfigs, source.name)); err != nil {
		return task, err
	}
	nowMs := c.Clock.NowMs()
	task = moveTask{ID: rand.Text(), Status: running, StartedMs: nowMs, ReportedMs: nowMs}
	task.Rate, err = bounded("MaxNumberOfMessagesPerSecond", in.MaxNumberOfMessagesPerSecond, 0, 1, maxMoveRate)
	if err != nil {
		return task, err
	}
	if in.DestinationArn != "" {
		destination, err := c.findByARN("DestinationArn", in.DestinationArn)
		if err != nil {
			return task, err
		}
		if err := checkDestination(source, destination); err != nil {
			return task, err
		}
		task.Destination = destination.name
	}
	switch earlier := source.tasks(nowMs); {
	case !slices.ContainsFunc(c.allQueues(), func(q *queue) bool { return q.Redrive.Target == source.name }):
		return task, sqswire.InvalidParameterValue.Errorf("Source queue must be configured as a Dead Letter Queue.")
	case len(earlier) > 0 && earlier[0].active():
		return task, sqswire.InvalidParameterValue.Errorf("There is already a task running. Only one active task is allowed for a source queue arn at a given time.")
	case c.moving.Load() >= maxRunningTasks:
		return task, sqswire.OverLimit.Errorf("The broker already runs %d move tasks.", maxRunningTasks)
	case c.stopping.Err() != nil:
		return task, sqswire.Unavailable.Errorf("The broker is stopping.")
	}
	counts, err := c.count(source)
	task.ToMove = visible(counts)
	return task, err
}

func checkDestination(source, destination *queue) error {
	if destination.name == source.name || destination.FIFO != source.FIFO {
		return sqswire.InvalidParameterValue.Errorf("The destination %s must be another queue of the same type as the source.", destination.name)
	}
	return nil
}

type cancelMoveOutput struct{ ApproximateNumberOfMessagesMoved int64 }

func (c *call) cancelMessageMoveTask(in *taskHandle) (out cancelMoveOutput, err error) {
	id, name, ok := strings.Cut(in.TaskHandle, ":")
	if !ok {
		return out, sqswire.Invalid("TaskHandle", in.TaskHandle, "It is not the handle of a task.")
	}
	q, err := c.findByARN("TaskHandle", c.arn(name))
	if err != nil {
		return out, err
	}
	if err := c.require(acl.AlterConfigs, name); err != nil {
		return out, err
	}
	tasks := q.tasks(c.Clock.NowMs())
	if len(tasks) == 0 || tasks[0].ID != id || !tasks[0].active() {
		return out, sqswire.ResourceNotFound.Errorf("Task does not exist.")
	}
	return cancelMoveOutput{tasks[0].Moved}, c.alterGroup(name, map[string]string{queuewire.SQSCancelMove: id})
}

type listMovesInput struct {
	SourceArn  string
	MaxResults *int64
}

type listMovesOutput struct{ Results []listedTask }

type listedTask struct {
	TaskHandle                        string `json:",omitempty"`
	Status, SourceArn                 string
	DestinationArn                    string `json:",omitempty"`
	MaxNumberOfMessagesPerSecond      int64  `json:",omitempty"`
	ApproximateNumberOfMessagesMoved  int64
	ApproximateNumberOfMessagesToMove int64
	FailureReason                     string `json:",omitempty"`
	StartedTimestamp                  int64
}

func (c *call) listMessageMoveTasks(in *listMovesInput) (out listMovesOutput, err error) {
	q, err := c.findByARN("SourceArn", in.SourceArn)
	if err != nil {
		return out, err
	}
	limit, err := bounded("MaxResults", in.MaxResults, 1, 1, maxKeptTasks)
	if err := cmp.Or(err, c.require(acl.DescribeConfigs, q.name)); err != nil {
		return out, err
	}
	tasks := q.tasks(c.Clock.NowMs())
	out.Results = []listedTask{}
	for _, t := range tasks[:min(len(tasks), int(limit))] {
		listed := listedTask{
			Status: t.Status, SourceArn: c.arn(q.name), MaxNumberOfMessagesPerSecond: t.Rate, FailureReason: t.Failure,
			ApproximateNumberOfMessagesMoved: t.Moved, ApproximateNumberOfMessagesToMove: t.ToMove, StartedTimestamp: t.StartedMs,
		}
		if t.Status == running {
			listed.TaskHandle = t.handle(q.name)
		}
		if t.Destination != "" {
			listed.DestinationArn = c.arn(t.Destination)
		}
		out.Results = append(out.Results, listed)
	}
	return out, nil
}
