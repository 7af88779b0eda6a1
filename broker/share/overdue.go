package share

import (
	"sluice/protocol/ext/report"
	"sluice/replication/metadata"
)

// OverdueQueue returns the queue with the oldest job that only the queue keeps from the retention, or nil.
// A queue without workers would otherwise fill the disk unnoticed.
func (l *Leader) OverdueQueue() (overdue *report.OverdueQueue) {
	settings, image, nowMs := l.Config(), l.Image(), l.Clock.NowMs()
	for _, p := range l.loaded() {
		queue := l.QueueSettings(p.key.Group)
		if p.ctx.Err() != nil || queue == nil {
			continue
		}
		ageMs := p.oldestAgeMs(nowMs)
		if ageMs == 0 || overdue != nil && ageMs <= overdue.AgeMs {
			continue
		}
		rule := settings.Retention(image, p.topic)
		own := image.Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: p.topic})
		waitedMs := ageMs - queue.DelayMs // no worker could have had the job during its delay
		if rule.WaitsForQueues && rule.RetentionMs >= 0 && waitedMs > rule.RetentionMs && settings.Topic(own).CleanupPolicyDelete {
			overdue = &report.OverdueQueue{Queue: p.key.Group, Topic: p.topic, AgeMs: ageMs}
		}
	}
	return overdue
}

// oldestAgeMs returns the age of the oldest unfinished job, or 0.
func (p *sharePartition) oldestAgeMs(nowMs int64) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.queue == nil {
		return 0
	}
	return p.countsLocked(nowMs, 0).OldestAgeMs
}
