package share

// What the reset that keeps clients does to share partitions.

import (
	"context"
	"errors"

	"sluice/broker/share/delivery"
)

var errUnsettled = errors.New("a share partition is still saving its state or writing dead letters")

// FinishAll finishes the records of every loaded share partition, without dead letters, and waits until
// that is saved and no dead letter is in flight. The caller repeats it after an error.
func (l *Leader) FinishAll(ctx context.Context) error {
	loaded := l.loaded()
	saves := make([]chan error, len(loaded))
	for i, p := range loaded {
		highWatermark, err := p.replica.Readable(p.query(0, 0, false))
		if err != nil {
			continue // the next leader finds the records cleared
		}
		p.update(func(w *delivery.Window) {
			w.Truncate(highWatermark)
			saves[i] = make(chan error, 1)
			p.notifySavedLocked(saves[i])
		})
		p.wake()
	}
	for i, p := range loaded {
		if saves[i] == nil {
			continue
		}
		select {
		case err := <-saves[i]:
			if err != nil { // after a restart, the queue would report the records as lost
				return err
			}
		case <-ctx.Done():
			return errUnsettled
		}
		if p.writesDeadLetters() {
			return errUnsettled
		}
	}
	return nil
}

func (p *sharePartition) writesDeadLetters() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.deadLettering
}

// skipClearedLocked finishes the records that a clear has removed from the log, which Queue.Trim would
// report as lost. It also replaces the queue, whose deduplication IDs would suppress new records.
func (p *sharePartition) skipClearedLocked(logStart int64) {
	removed := p.leader.Cleared.Removed(p.key.Topic, p.key.Partition, logStart)
	p.window.Truncate(removed)
	if removed > p.clearedTo && p.queue != nil {
		p.clearedTo = removed
		p.queue = p.window.Watch(p.queue.Policy)
	}
}

// forgetClearedLocked removes the IDs of the records below an offset.
func (s *sendLog) forgetClearedLocked(offset int64) {
	for len(s.order) > 0 && s.order[0].offset < offset {
		s.forgetOldestLocked()
	}
}
