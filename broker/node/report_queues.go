package node

import (
	"context"
	"time"

	"sluice/broker/coordinator/group"
	"sluice/broker/share/shareadmin"
	"sluice/protocol/ext/queuewire"
	"sluice/replication/metadata"
)

func (n *Node) reportQueueFailures() queuewire.Failures {
	failures := n.shares.QueueFailures()
	queues, image := map[string]bool{}, n.controller.Image()
	var adopted []string
	for r, configs := range image.ConfigResources() {
		if r.Type != metadata.GroupResource || n.settings.Broker().Queue(configs) == nil {
			continue
		}
		queues[r.Name] = true
		owner := image.Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: r.Name})[queuewire.Owner]
		if _, exists := image.Topic(r.Name); exists && owner != r.Name && queuewire.CreatedBySQS(configs) {
			adopted = append(adopted, r.Name)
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
		for _, id := range adopted {
			if m.IsShareGroup(id) {
				failures.Adopted++
			}
		}
	})
	return failures
}
