package coordhost

import (
	"go.uber.org/zap"

	"sluice/broker/coordinator"
	"sluice/protocol/record"
	"sluice/replication/metadata"
	"sluice/replication/partition"
)

// loader is the part of coordinator.Runtime that leadership drives.
type loader interface {
	Load(partition int32, epoch record.LeaderEpoch, log coordinator.Log)
	Unload(partition int32, epoch record.LeaderEpoch)
}

// leadership keeps loaded exactly those partitions of a coordinator's topic that this node leads.
type leadership struct {
	Node
	topic   string
	runtime loader
}

func (l *leadership) apply(d *metadata.Delta) {
	for _, t := range d.TopicsDeleted {
		if t.Name == l.topic {
			for i, p := range t.Partitions {
				l.runtime.Unload(int32(i), p.LeaderEpoch+1)
			}
		}
	}
	// Deletions come first: one delta can delete and recreate the topic, which resets its epochs.
	for _, t := range d.TopicsCreated {
		if t.Name == l.topic {
			for i := range t.Partitions {
				l.follow(t, int32(i))
			}
		}
	}
	for _, c := range d.TopicsChanged {
		if c.Topic.Name == l.topic {
			for _, i := range c.Partitions {
				l.follow(c.Topic, i)
			}
		}
	}
}

func (l *leadership) follow(t *metadata.Topic, index int32) {
	p := &t.Partitions[index]
	if p.Leader != metadata.BrokerID(l.Settings.Static().NodeID) {
		l.runtime.Unload(index, p.LeaderEpoch)
		return
	}
	r, err := l.Replicas.Get(t.Name, index)
	if err != nil {
		l.Log.Error("cannot load coordinator partition: replica unavailable", zap.String("topic", t.Name), zap.Int32("partition", index), zap.Error(err))
		return
	}
	if leader, _ := r.Leader(); leader == partition.NoBroker {
		return // the replica withholds leadership; replica.Options.Opened reports when it leads
	}
	l.runtime.Load(index, p.LeaderEpoch, &coordinatorLog{
		replica: r, epoch: p.LeaderEpoch,
		maxBatchBytes: func() int {
			settings := l.Settings.Topic(l.topic)
			return min(settings.MaxMessageBytes, settings.SegmentBytes) // no leader appends a batch that exceeds a segment
		},
	})
}
