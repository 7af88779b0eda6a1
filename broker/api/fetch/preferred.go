package fetch

import (
	"cmp"

	"sluice/broker/api/pipeline"
	"sluice/broker/fetchsession"
	"sluice/replication/metadata"
	"sluice/replication/partition"
)

// With the rack-aware replica.selector.class, the leader redirects a consumer to an ISR member in
// the consumer's rack that has the fetch offset (KIP-392). The leader prefers itself.

// preferredReplica returns the preferred read replica, or partition.NoBroker to serve the fetch
// here.
func (f *fetchCall) preferredReplica(part *fetchPart) partition.BrokerID {
	rack := f.request.Rack
	if rack == "" || !f.anyReplica || !f.handler.Config().RackAwareReplicaSelector {
		return partition.NoBroker
	}
	followers, leads := part.replica.Followers()
	if !leads {
		return partition.NoBroker
	}
	if own, ok := f.image.Broker(f.handler.NodeID); ok && own.Rack == rack {
		return partition.NoBroker
	}
	return chooseByRack(f.image, f.context.Listener, rack, part.partition, followers)
}

// chooseByRack picks the rack's follower with the highest log end offset. Ties go to the one that
// caught up last, then to the highest id.
func chooseByRack(image *metadata.Image, listener, rack string, p *fetchsession.Partition, followers []partition.FollowerView) partition.BrokerID {
	chosen := partition.FollowerView{Broker: partition.NoBroker}
	for _, one := range followers {
		if !one.InSync || one.LogEndOffset < p.FetchOffset || one.LogStartOffset > p.FetchOffset {
			continue
		}
		if _, its, ok := pipeline.ListenerAddress(image, listener, one.Broker); !ok || its == nil || *its != rack {
			continue
		}
		if chosen.Broker == partition.NoBroker || cmp.Or(
			cmp.Compare(one.LogEndOffset, chosen.LogEndOffset), cmp.Compare(one.CaughtUpMs, chosen.CaughtUpMs), cmp.Compare(one.Broker, chosen.Broker)) > 0 {
			chosen = one
		}
	}
	return chosen.Broker
}
