package queue

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"sluice/internal/retry"
)

const (
	offsetsReplicasKey    = "offsets.topic.replication.factor"
	shareStateReplicasKey = "share.coordinator.state.topic.replication.factor"
	deadLetterPrefixKey   = "errors.deadletterqueue.topic.name.prefix"

	// noCoordinator explains the failure that checkCoordinators could not foresee.
	noCoordinator = "a coordinator did not respond; check that the brokers are up, and that neither " +
		offsetsReplicasKey + " nor " + shareStateReplicasKey + " exceeds their number"
)

// coordinatorTopics are the internal topics that a queue needs, with the broker config that can
// keep each from being created.
var coordinatorTopics = []struct{ topic, replicasKey string }{
	{"__consumer_offsets", offsetsReplicasKey},
	{"__share_group_state", shareStateReplicasKey},
}

// cluster describes one that has passed checkCluster.
type cluster struct{ deadLetterPrefix string }

// checkCluster fails if the cluster could serve no queue.
func (c *Client) checkCluster(ctx context.Context) error {
	if c.checked != nil && c.checked.Load() != nil {
		return nil
	}
	if err := c.checkShareGroups(ctx); err != nil {
		return err
	}
	err := c.awaitCoordinators(ctx)
	if err == nil && c.checked != nil {
		c.checked.Store(&cluster{c.deadLetterPrefix(ctx)})
	}
	return err
}

// deadLetterPrefix returns the prefix that brokers require, or "" if the caller may not read it.
func (c *Client) deadLetterPrefix(ctx context.Context) string {
	if c.checked != nil && c.checked.Load() != nil {
		return c.checked.Load().deadLetterPrefix
	}
	_, configs := c.brokerConfigs(ctx, deadLetterPrefixKey)
	return configs[deadLetterPrefixKey]
}

// checkShareGroups fails if the broker lacks the request that starts a queue, or has share groups turned
// off, as Kafka 4.1 does by default. Create would otherwise find that out after it has made the topics.
func (c *Client) checkShareGroups(ctx context.Context) error {
	request := kmsg.ApiVersionsRequest{ClientSoftwareName: "sluice", ClientSoftwareVersion: "unknown"} // a broker rejects empty ones
	response, err := request.RequestWith(ctx, c.kafka)
	if err != nil {
		return err
	}
	enabled := response.FinalizedFeaturesEpoch < 0 || // the broker does not know its features yet
		slices.ContainsFunc(response.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
			return f.Name == "share.version" && f.MaxVersionLevel > 0
		})
	if !enabled || !kversion.FromApiVersionsResponse(response).HasKey(kmsg.AlterShareGroupOffsets.Int16()) {
		return refusal("create a queue", kerr.UnsupportedVersion,
			new("the broker serves no share groups, which need Kafka 4.2 or the feature share.version; upgrade it, or start Sluice without --kafka-version"))
	}
	return nil
}

// brokerGrace is how long a cluster that is starting gets to gain the brokers that it needs.
const brokerGrace = 10 * time.Second

// awaitCoordinators repeats checkCoordinators until it passes, or brokerGrace or ctx ends.
func (c *Client) awaitCoordinators(ctx context.Context) (err error) {
	for attempt := range (retry.Policy{First: 5 * retryBackoff, Patience: brokerGrace}).Loop(ctx) {
		found := c.checkCoordinators(ctx)
		if attempt == 1 || ctx.Err() == nil { // an interrupted check saw nothing
			err = found
		}
		if err == nil {
			break
		}
	}
	return err
}

// checkCoordinators fails if the controller would refuse a coordinator's topic for lack of brokers.
// Requests would only report that the coordinator is not available. It checks as much as the caller
// may ask.
func (c *Client) checkCoordinators(ctx context.Context) error {
	brokers, configs := c.brokerConfigs(ctx, offsetsReplicasKey, shareStateReplicasKey)
	for _, needed := range coordinatorTopics {
		replicas, _ := strconv.Atoi(configs[needed.replicasKey]) // 0 if unknown
		if replicas <= brokers {                                 // the usual case needs no further request or right
			continue
		}
		validated, _ := c.admin.ValidateCreateTopics(ctx, 1, int16(replicas), nil, needed.topic)
		if errors.Is(validated[needed.topic].Err, kerr.InvalidReplicationFactor) {
			message := fmt.Sprintf("%s is %d and the cluster has %d; lower it, or start more brokers", needed.replicasKey, replicas, brokers)
			return refusal("create topic "+needed.topic+", which queues need", kerr.InvalidReplicationFactor, &message)
		}
	}
	return nil
}

// brokerConfigs returns the number of registered brokers and some configs of a live one, or none if the
// caller may not read them. It asks for the caller's rights first, which keeps a denial out of the
// audit log.
func (c *Client) brokerConfigs(ctx context.Context, keys ...string) (brokers int, configs map[string]string) {
	request := kmsg.NewPtrDescribeClusterRequest()
	request.IncludeClusterAuthorizedOperations = true
	request.IncludeFencedBrokers = true
	listed, err := request.RequestWith(ctx, c.kafka)
	if err != nil || listed.ClusterAuthorizedOperations&(1<<kmsg.ACLOperationDescribeConfigs) == 0 {
		return 0, nil
	}
	live := slices.IndexFunc(listed.Brokers, func(b kmsg.DescribeClusterResponseBroker) bool { return !b.IsFenced })
	if live < 0 {
		return 0, nil
	}
	resource := kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: fmt.Sprint(listed.Brokers[live].NodeID), ConfigNames: keys}
	if described, err := (&kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{resource}}).RequestWith(ctx, c.kafka); err == nil {
		configs, _ = configsIn(described, resource.ResourceType, resource.ResourceName)
	}
	return len(listed.Brokers), configs
}
