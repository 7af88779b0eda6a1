package share

import (
	"sluice/broker/metrics"
	"sluice/broker/share/delivery"
	"sluice/protocol/ext/queuewire"
)

// Metrics returns the current counters and the state of each loaded share partition.
func (l *Leader) Metrics() metrics.Share {
	m := metrics.Share{
		Acknowledged: map[string]int64{}, LockTimeouts: l.lockTimeouts.Load(),
		DeadLetters: l.deadLetters.Load(), LostDeadLetters: l.lostDeadLetters.Load(),
		Duplicates: l.duplicates.Load(), Expired: l.expired.Load(), ForgottenIDs: l.forgottenIDs.Load(), IndexBytes: l.indexBytes.Load(),
	}
	for i, name := range [len(l.acknowledged)]string{"gap", "accept", "release", "reject", "renew"} {
		m.Acknowledged[name] = l.acknowledged[i].Load()
	}
	for _, p := range l.loaded() {
		var counts *queuewire.Counts
		var status *queuewire.Status
		_, _ = p.withQueue(func(*delivery.Queue) { // a failure leaves both nil
			status = new(p.statusLocked(0))
			counts = &status.Counts
		})
		end, err := p.replica.Readable(p.query(0, 0, false))
		p.mu.Lock()
		if err == nil && p.window != nil {
			locked, finished := p.window.Counts()
			m.Partitions = append(m.Partitions, metrics.SharePartition{
				Group: p.key.Group, Topic: p.topic, Partition: p.key.Partition,
				Locked: locked, Lag: max(0, end-p.window.StartOffset()-finished),
				Queue: counts, QueueStatus: status, DeadLetters: p.deadLetters.Load(),
			})
		}
		if p.window == nil && p.syncErr != nil && p.ctx.Err() == nil && l.QueueSettings(p.key.Group) != nil {
			m.UnloadedQueues = append(m.UnloadedQueues, metrics.SharePartition{Group: p.key.Group, Topic: p.topic, Partition: p.key.Partition})
		}
		p.mu.Unlock()
	}
	for id, h := range l.currentHolds() {
		m.DeletionHolds = append(m.DeletionHolds, metrics.DeletionHold{Group: h.Group, Topic: h.Topic, Partition: id.Index, Records: h.Records})
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	m.Sessions = l.sessions
	return m
}
