package metrics

import (
	"fmt"

	"sluice/protocol/ext/queuewire"
)

// Share is the state of share-group delivery on this broker. Counts are of records since the start.
type Share struct {
	Sessions                                   int
	Acknowledged                               map[string]int64 // by acknowledgement type
	LockTimeouts, DeadLetters, LostDeadLetters int64
	Duplicates, Expired, ForgottenIDs          int64
	IndexBytes                                 int64
	Partitions                                 []SharePartition
	UnloadedQueues                             []SharePartition // whose leader cannot read their state; only the names are set
	DeletionHolds                              []DeletionHold
}

// DeletionHold is a group that makes no progress and keeps a partition from deleting on ack.
type DeletionHold struct {
	Group, Topic string
	Partition    int32
	Records      int64 // that another group has finished
}

// SharePartition is a loaded share partition that this broker leads.
type SharePartition struct {
	Group, Topic string
	Partition    int32
	Locked, Lag  int64
	DeadLetters  int64             // since it was loaded
	Queue        *queuewire.Counts // nil for a plain share group
	QueueStatus  *queuewire.Status // the rest of a queue's state; may be nil
}

func (s Share) collect(emit *page) {
	emit.send(shareSessions, float64(s.Sessions))
	emit.send(shareLockTimeouts, float64(s.LockTimeouts))
	emit.send(shareDeadLetters, float64(s.DeadLetters))
	emit.send(shareLostDeadLetters, float64(s.LostDeadLetters))
	emit.send(queueDuplicates, float64(s.Duplicates))
	emit.send(queueExpired, float64(s.Expired))
	emit.send(queueForgottenIDs, float64(s.ForgottenIDs))
	emit.send(queueIndexBytes, float64(s.IndexBytes))
	for ackType, records := range s.Acknowledged {
		emit.send(shareAcknowledged, float64(records), ackType)
	}
	for _, p := range s.UnloadedQueues {
		emit.send(queueProblem, 1, label(p.Group), fmt.Sprint(p.Partition), string(queuewire.SaveFailed), p.Topic)
	}
	for _, h := range s.DeletionHolds {
		emit.send(queueDeletionHeld, float64(h.Records), label(h.Group), fmt.Sprint(h.Partition), h.Topic)
	}
	for _, p := range s.Partitions {
		emit.send(shareLocked, float64(p.Locked), label(p.Group), fmt.Sprint(p.Partition), p.Topic)
		emit.send(shareLag, float64(p.Lag), label(p.Group), fmt.Sprint(p.Partition), p.Topic)
		if p.Queue != nil {
			p.collectQueue(emit)
		}
	}
}

func (p SharePartition) collectQueue(emit *page) {
	q, group, partition := p.Queue, label(p.Group), fmt.Sprint(p.Partition)
	for state, records := range map[string]int64{
		"ready": q.Ready, "in_flight": q.InFlight, "delayed": q.Delayed, "blocked": q.Blocked, "dying": q.Dying,
		"unscanned": q.Unscanned, "uncommitted": q.Uncommitted,
	} {
		emit.send(queueRecords, float64(records), group, partition, state, p.Topic)
	}
	emit.send(queueOldestAge, float64(q.OldestAgeMs)/1000, group, partition, p.Topic)
	emit.send(queueDeadLetters, float64(p.DeadLetters), group, partition, p.Topic)
	if s := p.QueueStatus; s != nil {
		emit.send(queueLockTimeouts, float64(s.LockTimeouts), group, partition, p.Topic)
		emit.send(queueLost, float64(s.Lost), group, partition, p.Topic)
		for _, problem := range s.Problems {
			emit.send(queueProblem, 1, group, partition, string(problem.Reason), p.Topic)
		}
	}
}
