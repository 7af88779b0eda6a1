package pipeline

import (
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A Placer is the kgo.Partitioner of a producer. It honours a record's partition. For -1 it hashes the
// key, and without one fills a batch at a time. It is safe for concurrent use.
type Placer struct {
	Keys Partitioner

	missing atomic.Pointer[MissingPartition] // set once
}

// MissingPartition is a partition that a record has named, in a topic that has only Of partitions.
type MissingPartition struct{ Partition, Of int }

// Missing returns the first partition that does not exist, or nil.
func (p *Placer) Missing() *MissingPartition { return p.missing.Load() }

// ForTopic implements kgo.Partitioner.
func (p *Placer) ForTopic(topic string) kgo.TopicPartitioner {
	return &topicPlacer{p, kgo.StickyPartitioner().ForTopic(topic)}
}

type topicPlacer struct {
	placer  *Placer
	keyless kgo.TopicPartitioner
}

func (p *topicPlacer) RequiresConsistency(r *kgo.Record) bool {
	return r.Partition >= 0 || r.Key != nil
}

func (p *topicPlacer) Partition(r *kgo.Record, n int) int {
	switch {
	case int(r.Partition) >= n:
		p.placer.missing.CompareAndSwap(nil, &MissingPartition{int(r.Partition), n})
		return -1 // which fails the record
	case r.Partition >= 0:
		return int(r.Partition)
	case r.Key != nil:
		return int(p.placer.Keys.Of(r.Key, n))
	}
	return p.keyless.Partition(r, n)
}

func (p *topicPlacer) OnNewBatch() {
	if sticky, ok := p.keyless.(kgo.TopicPartitionerOnNewBatch); ok {
		sticky.OnNewBatch()
	}
}
