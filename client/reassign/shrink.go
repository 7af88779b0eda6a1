package reassign

// The brokers add replicas to the internal topics as the cluster grows. Nobody has asked for those, so
// they must not keep the cluster from becoming small again.

import (
	"context"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/ext/report"
	"sluice/replication/balance"
	"sluice/replication/isr"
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

// configPrefixes has the prefixes of the broker configs min.isr and replication.factor of the internal topics.
var configPrefixes = map[string]string{
	owntopic.Transactions: "transaction.state.log.",
	owntopic.ShareState:   "share.coordinator.state.topic.",
	owntopic.Catalog:      "rlmm.config.remote.log.metadata.topic.",
}

// UnsetMinimum removes the min.insync.replicas that the brokers have given an internal topic of three replicas, and
// reports whether there was one. With two replicas, it would stop the writes at each restart. The default follows
// the number of replicas, also when the topic grows again. broker is any that runs.
func UnsetMinimum(ctx context.Context, cl *kgo.Client, broker int32, topic string) (bool, error) {
	const key = "min.insync.replicas"
	has := func(described kadm.ResourceConfigs, key string, value int, source kmsg.ConfigSource) bool {
		return len(described) == 1 && slices.ContainsFunc(described[0].Configs, func(c kadm.Config) bool {
			return c.Key == key && c.Source == source && (c.Sensitive || c.MaybeValue() == strconv.Itoa(value))
		})
	}
	admin := kadm.NewClient(cl)
	ofTopic, err := admin.DescribeTopicConfigs(ctx, topic)
	if err != nil || !has(ofTopic, key, isr.SafeMinimum, kmsg.ConfigSourceDynamicTopicConfig) {
		return false, err
	}
	ofBroker, err := admin.DescribeBrokerConfigs(ctx, broker)
	// An operator's minimum stays. If the factor is set too, both are the dev profile's, or the topic would not shrink.
	const static = kmsg.ConfigSourceStaticBrokerConfig
	prefix := configPrefixes[topic]
	if err != nil || has(ofBroker, prefix+"min.isr", isr.SafeMinimum, static) && !has(ofBroker, prefix+"replication.factor", isr.SafeReplicas, static) {
		return false, err
	}
	err = client.AlterConfigs(ctx, cl, kmsg.ConfigResourceTypeTopic, topic, client.ConfigChange{Name: key, Op: kmsg.IncrementalAlterConfigOpDelete})
	return err == nil, err
}
