package auto

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/topicpartition"
	"sluice/replication/balance"
	"sluice/replication/metadata"
	"sluice/replication/movejournal"
)

// storing returns the request that stores the journal. An empty one leaves no config behind.
func storing(j movejournal.Journal) *kmsg.IncrementalAlterConfigsRequest {
	change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: movejournal.Config, Op: kmsg.IncrementalAlterConfigOpDelete}
	if len(j) > 0 {
		change.Op, change.Value = kmsg.IncrementalAlterConfigOpSet, new(j.String())
	}
	return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{change},
	}}}
}

// entriesOf returns the copies of a move.
func entriesOf(m *balance.Move) (j movejournal.Journal) {
	if m.Transfer != nil {
		return movejournal.Journal{{ID: m.ID(), Broker: m.Transfer.Broker, Transfer: true}}
	}
	for _, id := range m.Added() {
		j = append(j, movejournal.Entry{ID: m.ID(), Broker: id})
	}
	return j
}

// owns reports whether a partition's reassignment is the balancer's. An operator who gives it another
// target takes it over.
func owns(j movejournal.Journal, id topicpartition.Name, p *metadata.Partition) bool {
	return p != nil && len(p.Adding) > 0 && !slices.ContainsFunc(p.Adding, func(to metadata.BrokerID) bool {
		return !slices.Contains(j, movejournal.Entry{ID: id, Broker: int32(to)})
	})
}
