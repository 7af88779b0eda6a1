package share

// A plain share group hands out records in order, and needs only their offsets. A queue must know a
// record's delay, key and ID before it hands the record out, so it reads ahead of the consumers into an
// index, the delivery.Queue. That core does no I/O. This file drives it:
//
//  1. configureLocked builds the index when the group's configs call for one.
//  2. withQueue tells it where the log starts and ends.
//  3. advanceLocked tells it the time, so that delays end and records expire.
//  4. scheduleQueueLocked arms the timer for its next event, and starts the next read.

import (
	"context"
	"reflect"

	"sluice/broker/backend"
	"sluice/broker/config"
	"sluice/broker/coordinator/sharestate"
	"sluice/broker/share/delivery"
	"sluice/protocol/ext/queuewire"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
	"sluice/replication/metadata"
)

// queueState is the part of a sharePartition that only queues use. sharePartition.mu guards it.
type queueState struct {
	// queue is the index. It is nil for a plain share group, and while the partition is not loaded.
	queue *delivery.Queue
	// settings are the group's configs from which the index was built, to notice a change.
	settings config.ShareDelivery
	// indexBytes is the index's memory as it was last added to the totals of the group and the leader.
	indexBytes int64

	// The log's ends, which only rise. Invariant: readable <= highWatermark. Under read_committed, the
	// offsets between them wait for an open transaction; otherwise they are equal.
	readable, highWatermark int64
	// flowingAtMs is the last time at which no transaction held the queue back: readable advanced, or
	// equalled highWatermark. The status names a transaction that has done so for long.
	flowingAtMs int64

	// unsavedLost counts unfinished records that have left the log and are not reported yet. They may be
	// no loss: an administrator may have skipped them, in a state that this window has not loaded. A
	// save fails in that case, so they are reported once one succeeds.
	unsavedLost int64
	// clearedTo is the end of the records that a test's clear has removed. Each clear must replace the
	// index once, or its deduplication IDs would suppress the next test's records.
	clearedTo int64

	scanning bool // a goroutine is reading ahead; there is at most one
	// The errors of the last read ahead and of the last write of dead letters, for the status. Each is
	// nil again after a success, or when nothing is left to write.
	scanErr, deadLetterErr error

	// An administrator can rewind an idle queue at the coordinator, which tells no leader. So the
	// partition compares itself with the saved state: an empty one only from recheckAtMs, to keep idle
	// queues cheap. recheckSkipped means that a comparison was left out, so the next receive makes one.
	recheckAtMs    int64
	recheckSkipped bool
}

// QueueSettings returns a group's queue features, or nil if it has none.
func (l *Leader) QueueSettings(groupID string) *config.Queue {
	return l.Config().Queue(l.Image().Configs(metadata.ConfigResource{Type: metadata.GroupResource, Name: groupID}))
}

// IsPartOf reports whether a group reads a partition, or writes its dead letters to the topic. It may
// ask the share coordinator.
func (l *Leader) IsPartOf(ctx context.Context, groupID, topic string, id topicpartition.Key) (bool, error) {
	overrides := l.Image().Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: topic})
	if l.Settings(groupID).DeadLetterTopic == topic && l.Config().AcceptsDeadLetters(overrides) {
		return true, nil
	}
	state, err := l.State.Do(ctx, sharestate.Request{Op: sharestate.Summarize, Key: sharestate.Key{Group: groupID, Topic: id.TopicID, Partition: id.Index}})
	return err == nil && (state.StateEpoch > 0 || state.StartOffset >= 0), err
}

// configureLocked rebuilds the queue if the group's configs require it. The records' locks are kept.
func (p *sharePartition) configureLocked(w *delivery.Window) {
	features, before := p.leader.QueueSettings(p.key.Group), p.settings
	p.settings = p.leader.Settings(p.key.Group)
	switch {
	case features == nil:
		p.queue = w.Watch(nil)
	case p.queue == nil, before.ReadCommitted != p.settings.ReadCommitted, !reflect.DeepEqual(*features, p.queue.Policy.Queue):
		p.queue = w.Watch(delivery.NewPolicy(*features, p.key.Group, p.topic))
		p.readable = 0 // the new isolation level may be stricter
		p.flowingAtMs = p.leader.nowMs()
	}
}

// queueRulesLocked returns the rules of the queue. Joining a group does not need READ on the topic, so
// with an authorizer only a fetch may have undelivered records copied to the dead-letter topic.
func (p *sharePartition) queueRulesLocked(forFetch bool) delivery.Rules {
	rules := rulesOf(p.settings)
	rules.HoldExpired = !forFetch && p.leader.Config().AuthorizerClassName != ""
	rules.Receiving = forFetch
	return rules
}

// advanceLocked ends the delays and expires the records that are due by now, and counts what happened.
func (p *sharePartition) advanceLocked(forFetch bool) {
	if p.queue != nil {
		l := p.leader
		events := p.queue.Advance(l.Clock.NowMs(), p.queueRulesLocked(forFetch))
		if events != (delivery.Events{}) {
			p.unsavedLost += events.Lost
			l.duplicates.Add(events.Duplicates)
			l.expired.Add(events.Expired)
			l.forgottenIDs.Add(events.ForgottenIDs)
		}
	}
	p.accountLocked()
}

// scheduleQueueLocked keeps the queue moving without a fetch: it arms the timer, and reads ahead.
func (p *sharePartition) scheduleQueueLocked() {
	p.advanceLocked(false)
	l, q := p.leader, p.queue
	if q == nil {
		return
	}
	if atMs, ok := q.WakeAt(); ok {
		p.armLocked(l.nowMs() + min(atMs-l.Clock.NowMs(), queuewire.MaxDurationMs))
	}
	if p.scanning {
		return
	}
	if scan, ok := q.NextScan(p.readable, p.pressure()); ok {
		committed := p.settings.ReadCommitted
		p.spawnLocked(&p.scanning, func() { p.lookAhead(q, scan, committed) })
	}
}

// withQueue updates a loaded queue with the log's bounds and calls f under the lock. It reports
// whether it did.
func (p *sharePartition) withQueue(f func(*delivery.Queue)) (called bool, err error) {
	p.mu.Lock()
	q, committed := p.queue, p.settings.ReadCommitted
	p.mu.Unlock()
	if q == nil {
		return false, p.failure()
	}
	// The replica is asked without p.mu, because it wakes fetches, which take p.mu.
	end, err := p.replica.Readable(p.query(0, 0, committed))
	if err != nil {
		return false, replicaError(err)
	}
	highWatermark := end
	if committed {
		highWatermark, err = p.replica.Readable(p.query(0, 0, false))
		if err != nil {
			return false, replicaError(err)
		}
	}
	logStart := p.replica.LogStartOffset()
	p.update(func(*delivery.Window) {
		if p.queue != q {
			return // end may be for another isolation level
		}
		p.skipClearedLocked(logStart)
		q = p.queue
		q.Trim(logStart)
		if end > p.readable || end == highWatermark {
			p.flowingAtMs = p.leader.nowMs()
		}
		p.highWatermark = max(p.highWatermark, highWatermark)
		p.readable = max(p.readable, end)
		f(q)
		called = true
	})
	return called, p.failure()
}

// Preload loads a queue's partition, so that it has counts and expires records without consumers.
// It stays loaded until the leadership, the queue features or the group end.
func (l *Leader) Preload(groupID string, id topicpartition.Key) error {
	_, err := l.open(l.ctx, groupID, id)
	return err
}

// Position returns the first offset that a share group without a saved start offset would read.
// That is where its loaded partition has started, or else where share.auto.offset.reset points now.
func (l *Leader) Position(groupID string, id topicpartition.Key, replica backend.Replica, epoch record.LeaderEpoch) (int64, error) {
	// The reset comes first: a partition that is loaded after the check below resolves a later one.
	offset, err := offsetAt(replica, epoch, l.Settings(groupID).ResetTimestamp(l.logNowMs()))
	l.mu.Lock()
	defer l.mu.Unlock()
	g := l.groups[groupID]
	if g == nil || g.partitions[id] == nil {
		return offset, err
	}
	p := g.partitions[id]
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.window == nil {
		return 0, err // it is loading, and may have chosen any offset
	}
	return min(offset, p.window.StartOffset()), err
}
