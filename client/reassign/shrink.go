package reassign

// The brokers add replicas to the internal topics as the cluster grows. Nobody has asked for those, so
// they must not keep the cluster from becoming small again.

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client"
	"sluice/protocol/ext/report"
	"sluice/replication/balance"
)

// GrowingTopics returns the topics whose replication factor follows the number of brokers. Kafka has none.
func GrowingTopics(ctx context.Context, cl *kgo.Client, c balance.Cluster) ([]string, error) {
	at := slices.IndexFunc(c.Brokers, func(b balance.Broker) bool { return b.State == balance.Up })
	if at < 0 {
		return nil, nil
	}
	id := c.Brokers[at].ID
	configs, err := client.BrokerConfigs(ctx, cl.Broker(int(id)), "list the internal topics", id, report.OfGrowingTopics.Name())
	return report.OfGrowingTopics.In(configs), err
}

// Shrunk returns the replicas that a partition keeps if only the remaining brokers can hold one. It drops
// just the surplus, and first those that are out of sync: the others may be needed as the source of a copy.
func Shrunk(p balance.Partition, remaining []int32) []int32 {
	replicas := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return slices.Contains(p.Removing, id) })
	for _, inSync := range []bool{false, true} {
		for i := len(replicas) - 1; i >= 0 && len(replicas) > len(remaining); i-- {
			if id := replicas[i]; !slices.Contains(remaining, id) && slices.Contains(p.ISR, id) == inSync {
				replicas = slices.Delete(replicas, i, i+1)
			}
		}
	}
	return replicas
}
