package sqs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"sluice/broker/internal/share/jobcall"
	"sluice/broker/internal/sqs/sqswire"
	"sluice/internal/clock"
	"sluice/internal/queue/queuewire"
	"sluice/protocol/record"
)

const (
	// moveLeaseMs is how long a message stays hidden if its mover stops before it has deleted it.
	moveLeaseMs = 60_000
	// lastReportTimeout bounds the final report of a task, which may hold up a shutdown.
	lastReportTimeout = 2 * time.Second
)

var (
	errMoverStopped = errors.New("the broker that ran the task stopped; start another to move the rest")
	errCancelled    = errors.New("cancelled")
)

// mover runs a move task as the user who started it. It receives each message, sends it and only then
// deletes it, so a failure can duplicate a message but not lose one.
type mover struct {
	*call
	source *queue
	task   moveTask
}

func (c *call) startMover(source *queue, task moveTask) {
	m := &mover{call: c.within(c.stopping), source: source, task: task}
	c.moving.Add(1)
	c.moves.Go(func() {
		defer c.moving.Add(-1)
		m.finish(m.run())
	})
}

// run moves no more messages than the source had at the start, since they may fail and come back.
func (m *mover) run() error {
	for m.task.Moved < m.task.ToMove {
		began := m.Clock.Elapsed()
		if err := m.checkIn(); err != nil {
			return err
		}
		count := min(m.task.ToMove-m.task.Moved, cmp.Or(m.task.Rate, maxBatchEntries), maxBatchEntries)
		deliveries, err := m.receive(m.source, jobcall.Call{MaxRecords: count, LeaseMs: moveLeaseMs}, 0)
		if err != nil || len(deliveries) == 0 {
			return err
		}
		if err := m.move(deliveries); err != nil {
			return err
		}
		if m.task.Rate > 0 {
			share := time.Duration(len(deliveries)) * time.Second / time.Duration(m.task.Rate)
			_ = clock.Sleep(m.ctx, m.Clock, began+share-m.Clock.Elapsed()) // the next step fails if ctx has ended
		}
	}
	return nil
}

// checkIn returns errCancelled if the task must end, and reports its progress when that is due.
func (m *mover) checkIn() error {
	nowMs := m.Clock.NowMs()
	if tasks := m.storedTasks(); tasks == nil || tasks[0].Status == cancelling {
		return errCancelled
	}
	if nowMs-m.task.ReportedMs < reportInterval.Milliseconds() {
		return nil
	}
	return m.report()
}

// storedTasks returns the source's tasks, or nil if this one is no longer the first: the queue has been
// deleted or reset, or this task was thought abandoned.
func (m *mover) storedTasks() []moveTask {
	q := m.lookUp(m.source.name)
	if q == nil {
		return nil
	}
	tasks := q.tasks(m.Clock.NowMs())
	if len(tasks) == 0 || tasks[0].ID != m.task.ID {
		return nil
	}
	return tasks
}

func (m *mover) report() error {
	tasks := m.storedTasks()
	if tasks == nil {
		return nil
	}
	m.task.ReportedMs = m.Clock.NowMs()
	tasks[0] = m.task
	return m.alterGroup(m.source.name, map[string]string{queuewire.SQSMoves: encodeConfig(tasks)})
}

func (m *mover) finish(err error) {
	switch {
	case err == nil:
		m.task.Status = completed
	case errors.Is(err, errCancelled):
		m.task.Status = cancelled
	case m.stopping.Err() != nil:
		m.task.Status = failed
		m.task.Failure = errMoverStopped.Error()
	default:
		m.task.Status = failed
		m.task.Failure = fmt.Sprintf("%.300s", sqswire.ErrorFrom(err).Error())
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(m.ctx), lastReportTimeout)
	defer cancel()
	m.call = m.within(ctx)
	if err := m.report(); err != nil {
		m.Log.Warn("failed to record the end of an SQS move task; it will be listed as failed", zap.String("queue", m.source.name), zap.Error(err))
	}
}

// move sends messages one by one, since each may have another destination, and deletes those that it
// has sent. After a failure it makes the others visible again.
func (m *mover) move(deliveries []delivery) (err error) {
	var sent, unsent []settlement
	for i := range deliveries {
		s := settlement{ReceiptHandle: deliveries[i].handle.Encode(m.source.name), VisibilityTimeout: new(int64)}
		if err == nil {
			err = m.forward(&deliveries[i])
		}
		if err == nil {
			sent = append(sent, s)
		} else {
			unsent = append(unsent, s)
		}
	}
	m.task.Moved += int64(len(sent))
	return cmp.Or(err, cmp.Or(m.settle(m.source, sent, deleting)...), cmp.Or(m.settle(m.source, unsent, postponing)...))
}

func (m *mover) forward(d *delivery) error {
	name := cmp.Or(m.task.Destination, d.SourceQueue)
	if name == "" {
		return sqswire.InvalidParameterValue.Errorf("CouldNotDetermineMessageSource: message %s is not a dead letter. Name a destination.", d.Origin.ID())
	}
	destination, err := m.find(name)
	if errors.Is(err, sqswire.ErrNoQueue) {
		return sqswire.QueueDoesNotExist.Errorf("The destination %s does not exist. Create it, or name another.", name)
	}
	if err != nil {
		return err
	}
	if err := checkDestination(m.source, destination); err != nil {
		return err
	}
	dedupID := ""
	if destination.FIFO {
		dedupID = d.Origin.ID() // its own may still be in the window, and this one makes a second move harmless
	}
	_, errs := m.produce(destination, []record.Record{sqswire.Moved(destination.headers, &d.record, dedupID)})
	return errs[0]
}
