package sqs

// The actions on move tasks. They only read and write the stored tasks, which Movers runs.

import (
	"cmp"
	"slices"
	"time"

	"sluice/addon/sqs/sqswire"
	"sluice/internal/auth/acl"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/ext/queuewire"
)

const (
	maxKeptTasks    = 10  // for a queue
	maxRunningTasks = 100 // in the cluster
	maxMoveRate     = 500 // messages per second, if the caller sets a rate
	// cancelPatience outlasts a mover's pause between two batches, which is at most a second.
	cancelPatience = 2 * time.Second
)

var errNoTask = sqswire.ResourceNotFound.Errorf("Task does not exist.")

// findByARN is find for the ARN in a parameter.
func (c *call) findByARN(parameter, arn string) (*queue, error) {
	name, ok := queuewire.QueueOfARN(arn)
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
	source, err := c.findByARN("SourceArn", in.SourceArn)
	if err != nil {
		return out, err
	}
	task, err := c.newTask(source, in)
	if err != nil {
		return out, err
	}
	err = c.moves().Update(c.ctx, source.name, func(stored *queueMoves) (*queueMoves, error) {
		earlier := source.tasks(stored)
		if slices.ContainsFunc(earlier, moveTask.active) {
			return nil, sqswire.InvalidParameterValue.Errorf("There is already a task running. Only one active task is allowed for a source queue arn at a given time.")
		}
		tasks := append([]moveTask{task}, earlier[:min(len(earlier), maxKeptTasks-1)]...)
		return &queueMoves{Queue: source.identity(), User: moveUser{c.user.Name, c.user.TokenAuthenticated, c.user.Addr}, Tasks: tasks}, nil
	})
	if err != nil {
		return out, err
	}
	c.Audit.Change(c.actor, "Group:"+source.name, "started move task "+task.ID)
	if source.configs[queuewire.SQSMoves] != "" {
		// The stored tasks now include these. If the configs stay, the next task removes them.
		_ = c.alterGroup(source, map[string]string{queuewire.SQSMoves: "", queuewire.SQSCancelMove: ""})
	}
	return taskHandle{task.handle(c.arn(source.name))}, nil
}

// newTask checks that a task can start.
func (c *call) newTask(source *queue, in *startMoveInput) (task moveTask, err error) {
	if err := cmp.Or(c.require(acl.Read, source.name), c.require(acl.AlterConfigs, source.name)); err != nil {
		return task, err
	}
	task = moveTask{ID: sqswire.NewTaskID(), Status: running, StartedMs: c.Clock.NowMs()}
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
	isTarget, err := c.confirm("the source is a dead-letter queue", func() bool {
		return slices.ContainsFunc(c.allQueues(), func(q *queue) bool { return q.Redrive.Target == source.name })
	})
	if err != nil {
		return task, err
	}
	if !isTarget {
		return task, sqswire.InvalidParameterValue.Errorf("Source queue must be configured as a Dead Letter Queue.")
	}
	if err := c.checkRoomForTask(); err != nil {
		return task, err
	}
	counts, err := c.count(source)
	task.ToMove = visible(counts)
	return task, err
}

// checkRoomForTask does not reserve the room, so simultaneous starts can exceed the limit a little.
func (c *call) checkRoomForTask() error {
	all, err := c.moves().All(c.ctx)
	active := 0
	for _, stored := range all {
		if stored.active() {
			active++
		}
	}
	if active >= maxRunningTasks {
		return sqswire.OverLimit.Errorf("The cluster already runs %d move tasks.", maxRunningTasks)
	}
	return err
}

func checkDestination(source, destination *queue) error {
	if destination.name == source.name || destination.FIFO != source.FIFO {
		return sqswire.InvalidParameterValue.Errorf("The destination %s must be another queue of the same type as the source.", destination.name)
	}
	return nil
}

type cancelMoveOutput struct{ ApproximateNumberOfMessagesMoved int64 }

func (c *call) cancelMessageMoveTask(in *taskHandle) (out cancelMoveOutput, err error) {
	named, ok := sqswire.ParseTask(in.TaskHandle)
	if !ok {
		return out, sqswire.InvalidParameterValue.Errorf("Value for parameter TaskHandle is invalid.")
	}
	q, err := c.findByARN("SourceArn", named.SourceARN)
	if err != nil {
		return out, err
	}
	id, name := named.ID, q.name
	if err := c.require(acl.AlterConfigs, name); err != nil {
		return out, err
	}
	var task *moveTask
	err = c.moves().Update(c.ctx, name, func(stored *queueMoves) (*queueMoves, error) {
		task = findTask(q.storedTasks(stored), id)
		if task == nil || !task.active() {
			return nil, errNoTask
		}
		task.Status = cancelling
		return stored, nil
	})
	if err != nil {
		return out, err
	}
	c.Audit.Change(c.actor, "Group:"+name, "cancelled move task "+id)
	return cancelMoveOutput{c.awaitMoved(q, *task)}, nil
}

// awaitMoved returns the count of a cancelled task. The stored one is up to reportInterval old, so it waits
// briefly for the mover's last report.
func (c *call) awaitMoved(q *queue, task moveTask) int64 {
	attempts := backoff.On(c.Clock)
	attempts.Patience = cancelPatience
	for range attempts.Loop(c.ctx) {
		stored, err := c.moves().Get(c.ctx, q.name)
		current := findTask(q.storedTasks(stored), task.ID)
		if err != nil || current == nil {
			break // the task is cancelled all the same
		}
		task = *current
		if !task.active() {
			break
		}
	}
	return task.Moved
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
	used, err := c.confirm("the queue has move tasks", func() bool {
		_, exists := c.Image().Topic(owntopic.ServiceState)
		return exists
	})
	var stored *queueMoves
	if used { // otherwise the read would create the topic
		stored, err = c.moves().Get(c.ctx, q.name)
	}
	if err != nil {
		return out, err
	}
	tasks := q.tasks(stored)
	out.Results = []listedTask{}
	for _, t := range tasks[:min(len(tasks), int(limit))] {
		listed := listedTask{
			Status: t.Status, SourceArn: c.arn(q.name), MaxNumberOfMessagesPerSecond: t.Rate, FailureReason: t.Failure,
			ApproximateNumberOfMessagesMoved: t.Moved, ApproximateNumberOfMessagesToMove: t.ToMove, StartedTimestamp: t.StartedMs,
		}
		if t.Status == running {
			listed.TaskHandle = t.handle(listed.SourceArn)
		}
		if t.Destination != "" {
			listed.DestinationArn = c.arn(t.Destination)
		}
		out.Results = append(out.Results, listed)
	}
	return out, nil
}
