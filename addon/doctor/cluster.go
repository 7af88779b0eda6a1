package doctor

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/doctor/health"
	"sluice/addon/doctor/stopcheck"
	"sluice/broker/addon"
	"sluice/client/quorum"
	"sluice/protocol/ext/report"
	"sluice/replication/metadata"
)

// clusterOfNode reads the cluster from the metadata of a node of any role. It implements
// stopcheck.Cluster.
type clusterOfNode struct{ node addon.Node }

// Reports implements stopcheck.Cluster for a query about this node.
func (c clusterOfNode) Reports(context.Context, []int32) ([]health.Broker, error) {
	configs := c.node.Reports().Describe([]string{report.OfContacts.Name(), report.OfNode.Name()})
	return []health.Broker{{ID: c.node.ID(), Configs: configs}}, nil
}

// Describe implements stopcheck.Cluster.
func (c clusterOfNode) Describe(ctx context.Context) (quorum.Quorum, error) {
	q, err := quorum.Describe(ctx, c.node.ToController())
	if errors.Is(err, context.DeadlineExceeded) {
		return q, errors.New("no active controller responded: " + quorum.NeedsMajority)
	}
	return q, err
}

// Ping implements stopcheck.Cluster.
func (c clusterOfNode) Ping(ctx context.Context, broker int32) error {
	_, err := c.node.LocalClients().Sender(broker)(ctx, &kmsg.ApiVersionsRequest{Version: 2}) // the last without mandatory fields
	return err
}

// Partitions implements stopcheck.Cluster.
func (c clusterOfNode) Partitions(_ context.Context, nodes []int32) (partitions []stopcheck.Partition, _ error) {
	image, settings := c.node.Image(), c.node.Settings()
	stops := func(id metadata.BrokerID) bool { return slices.Contains(nodes, int32(id)) }
	for t := range image.Topics() {
		overrides := image.Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: t.Name})
		minISR := settings.Topic(overrides).MinInsyncReplicas
		for i := range t.Partitions {
			if p := &t.Partitions[i]; slices.ContainsFunc(p.Replicas, stops) {
				partitions = append(partitions, stopcheck.Partition{
					Topic: t.Name, Partition: int32(i), Replicas: plainIDs(p.Replicas), ISR: plainIDs(p.ISR),
					MinISR: image.Minimum(p, minISR),
				})
			}
		}
	}
	return partitions, nil
}

func plainIDs(brokers []metadata.BrokerID) []int32 {
	ids := make([]int32, len(brokers))
	for i, id := range brokers {
		ids[i] = int32(id)
	}
	return ids
}
