package reassign

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/replication/balance"
)

// The throttle configs: rates per broker (KIP-73, KIP-113), and the throttled replicas per topic.
var (
	replicationRates  = []string{"leader.replication.throttled.rate", "follower.replication.throttled.rate"}
	logDirRates       = []string{"replica.alter.log.dirs.io.max.bytes.per.second"}
	throttledReplicas = []string{"leader.replication.throttled.replicas", "follower.replication.throttled.replicas"}
)

// Throttle limits the replication rate of each live broker that the plan involves. It lists all
// replicas of the topics, which is safe because ISR members are never throttled.
func Throttle(ctx context.Context, cl *kgo.Client, plan []balance.Placement, bytesPerSecond int64) error {
	admin := kadm.NewClient(cl)
	live, err := admin.ListBrokers(ctx)
	if err != nil {
		return client.Failed("list the brokers", err, "")
	}
	brokers := slices.DeleteFunc(live.NodeIDs(), func(id int32) bool {
		return !slices.ContainsFunc(plan, func(p balance.Placement) bool {
			return slices.Contains(p.Before, id) || slices.Contains(p.Replicas, id)
		})
	})
	if err := refusedThrottle(client.AlterTopicConfigs(ctx, admin, set(throttledReplicas, "*"), Topics(plan)...)); err != nil {
		return err
	}
	return alterBrokers(ctx, admin, set(replicationRates, strconv.FormatInt(bytesPerSecond, 10)), brokers)
}

// ThrottleMoves limits the rate at which the brokers of the moves copy between their directories.
func ThrottleMoves(ctx context.Context, cl *kgo.Client, moves []Move, bytesPerSecond int64) error {
	var brokers []int32
	for _, m := range moves {
		brokers = append(brokers, m.Broker)
	}
	slices.Sort(brokers)
	return alterBrokers(ctx, kadm.NewClient(cl), set(logDirRates, strconv.FormatInt(bytesPerSecond, 10)), slices.Compact(brokers))
}

// RemoveMoveThrottle deletes the brokers' limit of ThrottleMoves.
func RemoveMoveThrottle(ctx context.Context, cl *kgo.Client, brokers []int32) error {
	return alterBrokers(ctx, kadm.NewClient(cl), unset(logDirRates), brokers)
}

// Throttled reports whether one of the brokers has a replication throttle, as far as the user may see.
func Throttled(ctx context.Context, cl *kgo.Client, brokers []int32) bool {
	described, _ := kadm.NewClient(cl).DescribeBrokerConfigs(ctx, brokers...)
	return slices.ContainsFunc(described, func(b kadm.ResourceConfig) bool {
		return slices.ContainsFunc(b.Configs, func(c kadm.Config) bool {
			return slices.Contains(replicationRates, c.Key) && c.Source == kmsg.ConfigSourceDynamicBrokerConfig
		})
	})
}

// RemoveThrottle deletes the replication throttle of the brokers and of the topics.
func RemoveThrottle(ctx context.Context, cl *kgo.Client, brokers []int32, topics []string) error {
	admin := kadm.NewClient(cl)
	if err := alterBrokers(ctx, admin, unset(replicationRates), brokers); err != nil || len(topics) == 0 {
		return err
	}
	described, err := admin.DescribeTopicConfigs(ctx, topics...)
	if err != nil {
		return client.Failed("read the throttle", err, "")
	}
	var throttled []string
	for _, topic := range described {
		if slices.ContainsFunc(topic.Configs, func(c kadm.Config) bool {
			return slices.Contains(throttledReplicas, c.Key) && c.Source == kmsg.ConfigSourceDynamicTopicConfig
		}) {
			throttled = append(throttled, topic.Name)
		}
	}
	if len(throttled) == 0 {
		return nil
	}
	return refusedThrottle(client.AlterTopicConfigs(ctx, admin, unset(throttledReplicas), throttled...))
}

func alterBrokers(ctx context.Context, admin *kadm.Client, changes []kadm.AlterConfig, brokers []int32) error {
	if len(brokers) == 0 { // kadm would change the cluster's default
		return nil
	}
	return refusedThrottle(admin.AlterBrokerConfigs(ctx, changes, brokers...))
}

func set(keys []string, value string) (changes []kadm.AlterConfig) {
	for _, key := range keys {
		changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: key, Value: &value})
	}
	return changes
}

func unset(keys []string) (changes []kadm.AlterConfig) {
	for _, key := range keys {
		changes = append(changes, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: key})
	}
	return changes
}

// refusedThrottle returns the first error of a config change.
func refusedThrottle(altered kadm.AlterConfigsResponses, err error) error {
	err = client.Failed("change the throttle", err, "")
	for _, a := range altered {
		err = cmp.Or(err, client.Failed("change the throttle of "+a.Name, a.Err, a.ErrMessage))
	}
	return err
}
