package tier

import (
	"slices"

	"sluice/protocol/topicpartition"
)

// minMemoryMs is the least time for which the catalog remembers a deletion. A replica that restarts may
// have an older log start offset, and needs the catalog to correct it until it has checkpointed a newer one,
// which it does every minute.
const minMemoryMs = 2 * 60_000

// trim forgets old deletions. On the partitions of the topic that this broker leads, it also deletes the
// records before the first one that a replay still needs. Deleting only a prefix keeps every reader right,
// including Kafka: each ignores an update of a segment that it does not know.
func (c *catalogReplay) trim(mayDelete bool) {
	o := &c.service.o
	nowMs := o.Clock.NowMs()
	beforeMs := nowMs - c.service.aheadMs(nowMs) - max(o.Config().DeleteGraceMs, minMemoryMs)
	c.mu.RLock()
	topicID, shards := c.topicID, slices.Clone(c.shards)
	c.mu.RUnlock()
	for _, s := range shards {
		neededFrom := c.forget(s, beforeMs)
		r, err := o.Replicas.GetByID(topicID, s.index)
		if err == nil && mayDelete && neededFrom > r.LogStartOffset() {
			_, _, _ = r.DeleteRecords(neededFrom) // a follower refuses, and a disk's failure is the replica's to report
		}
	}
}

// forget returns the first offset of a shard that a replay needs, or 0 while that is unknown.
func (c *catalogReplay) forget(s *shard, beforeMs int64) (neededFrom int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var forgotten []topicpartition.Key
	neededFrom = s.catalog.Forget(beforeMs, func(k topicpartition.Key) { forgotten = append(forgotten, k) })
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, k := range forgotten {
		delete(s.partitions, k)
	}
	if !s.loaded {
		return 0
	}
	return min(neededFrom, s.firstSkipped, s.position)
}
