package auto

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/topicpartition"
	"sluice/replication/balance"
	"sluice/replication/metadata"
	"sluice/replication/movelist"
)

// storing returns the request that stores the move list. An empty one leaves no config behind.
func storing(l movelist.List) *kmsg.IncrementalAlterConfigsRequest {
	change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: movelist.Config, Op: kmsg.IncrementalAlterConfigOpDelete}
	if len(l) > 0 {
		change.Op, change.Value = kmsg.IncrementalAlterConfigOpSet, new(l.String())
	}
	return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{change},
	}}}
}

// entriesOf returns the copies of a move.
func entriesOf(m *balance.Move) (l movelist.List) {
	if m.Transfer != nil {
		return movelist.List{{ID: m.ID(), Broker: m.Transfer.Broker, Transfer: true}}
	}
	for _, id := range m.Added() {
		l = append(l, movelist.Entry{ID: m.ID(), Broker: id})
	}
	return l
}

// owns reports whether a partition's reassignment is the balancer's. An operator who gives it another
// target takes it over.
func owns(l movelist.List, id topicpartition.Name, p *metadata.Partition) bool {
	return p != nil && len(p.Adding) > 0 && !slices.ContainsFunc(p.Adding, func(to metadata.BrokerID) bool {
		return !slices.Contains(l, movelist.Entry{ID: id, Broker: int32(to)})
	})
}
