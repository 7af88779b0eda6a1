package node

import (
	"context"
	"time"

	"sluice/broker/coordinator/group"
	"sluice/internal/broker/share/shareadmin"
	"sluice/internal/contract/queuewire"
	"sluice/replication/metadata"
)

func (n *Node) reportQueueFailures() queuewire.Failures {
	failures := n.shares.QueueFailures()
	queues := map[string]bool{}
	for r, configs := range n.controller.Image().ConfigResources() {
		if r.Type == metadata.GroupResource && n.settings.Broker().Queue(configs) != nil {
			queues[r.Name] = true
		}
	}
	if len(queues) == 0 {
		return failures
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	// A coordinator that is too busy to answer leaves its groups to the next report.
	_ = n.groups.Each(ctx, func(_ int32, m *group.Machine) {
		failures.NameTaken += shareadmin.CountOtherGroups(m, func(id string) bool { return queues[id] })
	})
	return failures
}
