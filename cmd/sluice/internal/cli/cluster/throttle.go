package cluster

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/cmd/sluice/internal/cli/connect"
)

// The throttle configs (KIP-73): a rate per broker, and the throttled replicas per topic.
var (
	throttledRates    = []string{"leader.replication.throttled.rate", "follower.replication.throttled.rate"}
	throttledReplicas = []string{"leader.replication.throttled.replicas", "follower.replication.throttled.replicas"}
)

// throttle limits each broker's replication rate. It lists all replicas of the topics, which is
// safe because ISR members are never throttled.
func (r reassignment) throttle(ctx context.Context, c *connect.Client, bytesPerSecond int64) error {
	var topics []string
	var brokers []int32
	for _, p := range r.Partitions {
		topics = append(topics, p.Topic)
		brokers = append(append(brokers, p.Before...), p.Replicas...)
	}
	slices.Sort(topics)
	slices.Sort(brokers)
	set := func(keys []string, value string) (changes []kadm.AlterConfig) {
		for _, key := range keys {
			changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: key, Value: &value})
		}
		return changes
	}
	live, err := c.Admin.ListBrokers(ctx)
	if err != nil {
		return c.Explain(err)
	}
	brokers = slices.DeleteFunc(slices.Compact(brokers), func(id int32) bool { return !slices.Contains(live.NodeIDs(), id) }) // skip offline brokers
	return errors.Join(
		refusedThrottle(c)(c.Admin.AlterTopicConfigs(ctx, set(throttledReplicas, "*"), slices.Compact(topics)...)),
		refusedThrottle(c)(c.Admin.AlterBrokerConfigs(ctx, set(throttledRates, strconv.FormatInt(bytesPerSecond, 10)), brokers...)),
	)
}

// removeThrottle deletes the throttle configs of all brokers and topics.
func removeThrottle(ctx context.Context, c *connect.Client) error {
	m, err := c.Admin.Metadata(ctx)
	if err != nil {
		return c.Explain(err)
	}
	unset := func(keys []string) (changes []kadm.AlterConfig) {
		for _, key := range keys {
			changes = append(changes, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: key})
		}
		return changes
	}
	if err := refusedThrottle(c)(c.Admin.AlterBrokerConfigs(ctx, unset(throttledRates), m.Brokers.NodeIDs()...)); err != nil || len(m.Topics) == 0 {
		return err
	}
	described, err := c.Admin.DescribeTopicConfigs(ctx, m.Topics.Names()...)
	if err != nil {
		return c.Explain(err)
	}
	var topics []string
	for _, topic := range described {
		if slices.ContainsFunc(topic.Configs, func(c kadm.Config) bool {
			return slices.Contains(throttledReplicas, c.Key) && c.Source == kmsg.ConfigSourceDynamicTopicConfig
		}) {
			topics = append(topics, topic.Name)
		}
	}
	if len(topics) == 0 {
		return nil
	}
	return refusedThrottle(c)(c.Admin.AlterTopicConfigs(ctx, unset(throttledReplicas), topics...))
}

// refusedThrottle returns a function that joins the per-resource errors of a config change.
func refusedThrottle(c *connect.Client) func(kadm.AlterConfigsResponses, error) error {
	return func(altered kadm.AlterConfigsResponses, err error) error {
		if err != nil {
			return c.Refused("change the throttle", err, "")
		}
		var errs []error
		for _, a := range altered {
			errs = append(errs, c.Refused("change the throttle of "+a.Name, a.Err, a.ErrMessage))
		}
		return errors.Join(errs...)
	}
}
