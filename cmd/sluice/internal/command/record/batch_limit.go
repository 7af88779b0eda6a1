package record

import (
	"context"
	"errors"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/client"
	"sluice/cmd/sluice/internal/cli/connect"
)

// Batch size limits: Kafka's default max.message.bytes, and the range that kgo supports.
const (
	batchBytesDefault = 1048588
	batchBytesLeast   = 512
	batchBytesMost    = 64 << 20
)

// describeTarget returns the configs of a topic to produce to, as far as the user may see them, and its
// largest batch. Without that, kgo would apply its own limit and report it as a broker error.
func describeTarget(ctx context.Context, c *connect.Client, topic string) (configs map[string]string, batchBytes int32) {
	ctx, cancel := c.Bound(ctx)
	defer cancel()
	configs = client.VisibleConfigs(ctx, c.Client, topic)
	limit, err := strconv.ParseInt(configs["max.message.bytes"], 10, 32)
	if err != nil {
		limit = limitOfNewTopic(ctx, c, topic)
	}
	return configs, int32(min(max(limit, batchBytesLeast), batchBytesMost))
}

// limitOfNewTopic returns Kafka's default if the topic exists, or the broker does not say.
func limitOfNewTopic(ctx context.Context, c *connect.Client, topic string) int64 {
	cluster, err := c.Admin.Metadata(ctx, topic)
	if err != nil || !errors.Is(cluster.Topics[topic].Err, kerr.UnknownTopicOrPartition) {
		return batchBytesDefault
	}
	described, _ := c.Admin.DescribeBrokerConfigs(ctx, cluster.Controller)
	for _, resource := range described {
		for _, config := range resource.Configs {
			if n, err := strconv.ParseInt(config.MaybeValue(), 10, 32); err == nil && config.Key == "message.max.bytes" {
				return n
			}
		}
	}
	return batchBytesDefault
}
