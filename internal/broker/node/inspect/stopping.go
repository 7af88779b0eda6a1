package inspect

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/config"
	"sluice/internal/addon/doctor/health"
	"sluice/internal/addon/doctor/stopcheck"
	"sluice/internal/broker/peer/localclient"
	"sluice/internal/client/quorum"
	"sluice/replication/metadata"
)

// Cluster reads the cluster from the metadata of a node of any role. It implements
// stopcheck.Cluster.
type Cluster struct {
	Config     func() *config.Broker
	Image      func() *metadata.Image
	Controller kmsg.Requestor // the active one
	Brokers    *localclient.Brokers
	Self       func() health.Broker // the node's own report and contacts
}

// Reports implements stopcheck.Cluster for a query about this node.
func (c Cluster) Reports(context.Context, []int32) ([]health.Broker, error) {
	return []health.Broker{c.Self()}, nil
}

// Describe implements stopcheck.Cluster.
func (c Cluster) Describe(ctx context.Context) (quorum.Quorum, error) {
	q, err := quorum.Describe(ctx, c.Controller)
	if errors.Is(err, context.DeadlineExceeded) {
		return q, errors.New("no active controller responded: " + quorum.NeedsMajority)
	}
	return q, err
}

// Ping implements stopcheck.Cluster.
func (c Cluster) Ping(ctx context.Context, broker int32) error {
	_, err := c.Brokers.Sender(broker)(ctx, &kmsg.ApiVersionsRequest{Version: 2}) // the last without mandatory fields
	return err
}

// Partitions implements stopcheck.Cluster.
func (c Cluster) Partitions(_ context.Context, nodes []int32) (partitions []stopcheck.Partition, _ error) {
	image, settings := c.Image(), c.Config()
	stops := func(id metadata.BrokerID) bool { return slices.Contains(nodes, int32(id)) }
	for t := range image.Topics() {
		overrides := image.Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: t.Name})
		minISR := settings.Topic(overrides).MinInsyncReplicas
		for i := range t.Partitions {
			if p := &t.Partitions[i]; slices.ContainsFunc(p.Replicas, stops) {
				partitions = append(partitions, stopcheck.Partition{
					Topic: t.Name, Partition: int32(i), Replicas: plainIDs(p.Replicas), ISR: plainIDs(p.ISR), MinISR: minISR,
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

// InSync returns an error if a broker has yet to rejoin an ISR. It ignores replicas that a
// reassignment adds, and partitions without a leader to catch up with.
func InSync(image *metadata.Image, id metadata.BrokerID) error {
	behind, first := 0, ""
	for t := range image.Topics() {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			if p.Leader < 0 || !slices.Contains(p.Replicas, id) || slices.Contains(p.ISR, id) || slices.Contains(p.Adding, id) {
				continue
			}
			if behind == 0 {
				first = fmt.Sprintf("%s-%d", t.Name, i)
			}
			behind++
		}
	}
	if behind > 0 {
		return fmt.Errorf("the broker is outside the ISR of %d of its partitions, such as %s", behind, first)
	}
	return nil
}
