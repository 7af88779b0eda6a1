package pull

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/replication/partition"
)

// append appends the fetched batches of one partition to its log.
func (p *Plan) append(one *part, answer *kmsg.FetchResponseTopicPartition, nowMs int64) {
	fetched := partition.Fetched{
		LeaderEpoch: one.LeaderEpoch, FetchOffset: one.fetchOffset, Batches: answer.RecordBatches,
		HighWatermark: answer.HighWatermark, LogStartOffset: answer.LogStartOffset,
	}
	answer.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == partition.RestoredToTag && len(value) == 8 {
			fetched.RestoredTo = int64(binary.BigEndian.Uint64(value))
		}
		if tag == partition.WrittenMsTag && len(value) == 8 {
			fetched.WrittenMs = int64(binary.BigEndian.Uint64(value))
		}
	})
	at, err := one.Log.AppendFetched(fetched, nowMs)
	if err != nil {
		p.handleLogError(one, "append", err, nowMs)
		return
	}
	if one.Throttled && p.settings.Throttle != nil {
		p.settings.Throttle.Took(len(fetched.Batches), nowMs)
	}
	one.failures = 0
	one.lag = max(0, fetched.HighWatermark-at.LogEndOffset)
	one.moved(at)
	p.change(one)
}

// persist precedes each fetch, whose offsets tell the leader what this replica has on its disk. It
// follows all appends of the last response, so the first log's sync covers the others.
func (p *Plan) persist(nowMs int64) {
	for _, one := range p.changed {
		if !p.fetches(one) {
			continue
		}
		if err := one.Log.Persist(); err != nil {
			p.handleLogError(one, "sync", err, nowMs)
		}
	}
}

// fetches reports whether the next fetch may ask for a partition.
func (p *Plan) fetches(one *part) bool {
	return p.parts[one.Key] == one && one.state == fetching && one.heldUntilMs == 0
}
