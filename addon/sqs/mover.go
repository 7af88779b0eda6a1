package sqs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"sluice/addon/sqs/sqswire"
	"sluice/broker/share/jobcall"
	"sluice/internal/auth/acl"
	"sluice/internal/clock"
	"sluice/protocol/record"
	"sluice/replication/metadata"
)

const (
	// moveLease is how long a message stays hidden if its mover stops before it has deleted it.
	moveLease = time.Minute
	// reportInterval is how often a mover stores its progress.
	reportInterval = 5 * time.Second
)

// mover runs a move task as the user who started it. It receives each message, sends it and only then
// deletes it, so a failure or a second mover can duplicate a message but not lose one.
type mover struct {
	*call
	// turn ends when another broker takes over. The call outlasts it, so that the mover finishes its
	// batch: a dropped receive would hide messages for moveLease, and a dropped delete would repeat them.
	turn   context.Context
	source *queue
	task   moveTask // as last read
	// unreported counts the moved messages that task.Moved lacks. A report adds them, because the mover
	// on the previous broker may still add its own.
	unreported int64
}

// run returns when the task has ended, or this broker's turn. Its errors are those of the stored state.
func (m *mover) run() error {
	for m.turn.Err() == nil {
		if active, err := m.checkIn(); err != nil || !active {
			return err
		}
		if m.task.Status == cancelling {
			return m.report(cancelled, "")
		}
		switch more, err := m.moveSome(); {
		case m.turn.Err() != nil: // that may be the cause of err
		case err != nil:
			return m.report(failed, fmt.Sprintf("%.300s", sqswire.ErrorFrom(err).Error()))
		case !more:
			return m.report(completed, "")
		}
	}
	return m.report(running, "")
}

// checkIn reports the progress if that is due, and reads the task again. The task is no longer active if
// its queue has been deleted or reset, or another mover has ended it.
func (m *mover) checkIn() (active bool, err error) {
	// The report may be that of a broker with another clock.
	if age := time.Duration(m.Clock.NowMs()-m.task.ReportedMs) * time.Millisecond; age.Abs() >= reportInterval {
		if err := m.report(running, ""); err != nil {
			return false, err
		}
	}
	stored, err := m.moves().Get(m.ctx, m.source.name)
	task := findTask(m.lookUp(m.source.name).storedTasks(stored), m.task.ID)
	if err != nil || task == nil {
		return false, err
	}
	m.task = *task
	return task.active(), nil
}

// report stores the progress. A status other than running ends the task, unless it has ended.
func (m *mover) report(status, failure string) error {
	moved := m.unreported
	m.unreported = 0 // also if the update fails: counted twice, they would end the task too early
	return m.moves().Update(m.ctx, m.source.name, func(stored *queueMoves) (*queueMoves, error) {
		task := findTask(m.source.storedTasks(stored), m.task.ID)
		if task == nil {
			return stored, nil
		}
		task.Moved += moved
		task.ReportedMs = m.Clock.NowMs()
		// A broker that was cut off gets through only now, and its failure is not its successor's. It has
		// learnt of that one from the metadata, but its turn may not have ended yet.
		if status != running && task.active() && MoversPlacement(m.Image(), metadata.BrokerID(m.NodeID)) {
			task.Status = status
			task.Failure = failure
		}
		return stored, nil
	})
}

// moveSome moves one batch, and then pauses for the task's rate. A task moves no more messages than the
// source had at its start, since they may fail and come back.
func (m *mover) moveSome() (more bool, err error) {
	began, left := m.Clock.Elapsed(), m.task.ToMove-m.task.Moved-m.unreported
	if left <= 0 {
		return false, nil
	}
	// The leaders check the user's other rights.
	if err := m.require(acl.AlterConfigs, m.source.name); err != nil {
		return false, err
	}
	count := min(left, cmp.Or(m.task.Rate, maxBatchEntries), maxBatchEntries)
	deliveries, err := m.receive(m.source, jobcall.Call{MaxRecords: count, LeaseMs: moveLease.Milliseconds(), MaxBytes: maxBatchBytes}, 0)
	if err != nil {
		return false, err
	}
	if len(deliveries) == 0 {
		return m.awaitLeased(began)
	}
	if err := m.move(deliveries); err != nil {
		return false, err
	}
	if m.task.Rate > 0 {
		m.pause(began + time.Duration(len(deliveries))*time.Second/time.Duration(m.task.Rate))
	}
	return true, nil
}

// awaitLeased follows an empty receive at the given Elapsed. It reports whether the source still has
// messages, which a consumer or an earlier mover hides or holds up, and if so pauses.
func (m *mover) awaitLeased(received time.Duration) (more bool, err error) {
	counts, err := m.count(m.source)
	if err != nil || counts.InFlight+visible(counts) == 0 {
		return false, err
	}
	m.pause(received + time.Second)
	return true, nil
}

// pause returns at an Elapsed, or at the end of the turn.
func (m *mover) pause(until time.Duration) {
	_ = clock.Sleep(m.turn, m.Clock, until-m.Clock.Elapsed())
}

// move sends messages one by one, since each may have another destination, and deletes those that it
// has sent. After a failure it makes the others visible again. Their delivery does not count, or the
// source's own delivery limit would take them out of it.
func (m *mover) move(deliveries []delivery) (err error) {
	var sent, unsent []settlement
	for i := range deliveries {
		s := settlement{ReceiptHandle: deliveries[i].handle.Encode(m.source.name), VisibilityTimeout: new(int64), undo: true}
		if err == nil {
			err = m.forward(&deliveries[i])
		}
		if err == nil {
			sent = append(sent, s)
		} else {
			unsent = append(unsent, s)
		}
	}
	for _, undeleted := range m.settle(m.source, sent, deleting) {
		if undeleted == nil { // otherwise the next mover may count the message
			m.unreported++
		}
		err = cmp.Or(err, undeleted)
	}
	return cmp.Or(err, cmp.Or(m.settle(m.source, unsent, postponing)...))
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
