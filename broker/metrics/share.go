package metrics

import "fmt"

// Share is the state of share-group delivery on this broker. Counts are of records since the start.
type Share struct {
	Sessions                                   int
	Acknowledged                               map[string]int64 // by acknowledgement type
	LockTimeouts, DeadLetters, LostDeadLetters int64
	Partitions                                 []SharePartition
}

// SharePartition is a loaded share partition that this broker leads.
type SharePartition struct {
	Group, Topic string
	Partition    int32
	Locked, Lag  int64
}

func (s Share) collect(emit page) {
	emit.send(shareSessions, float64(s.Sessions))
	emit.send(shareLockTimeouts, float64(s.LockTimeouts))
	emit.send(shareDeadLetters, float64(s.DeadLetters))
	emit.send(shareLostDeadLetters, float64(s.LostDeadLetters))
	for ackType, records := range s.Acknowledged {
		emit.send(shareAcknowledged, float64(records), ackType)
	}
	for _, p := range s.Partitions {
		emit.send(shareLocked, float64(p.Locked), label(p.Group), fmt.Sprint(p.Partition), p.Topic)
		emit.send(shareLag, float64(p.Lag), label(p.Group), fmt.Sprint(p.Partition), p.Topic)
	}
}
