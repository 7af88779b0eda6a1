package record

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/internal/retry"
)

// Batch size limits: Kafka's default max.message.bytes, and the range that kgo supports.
const (
	batchBytesDefault = 1048588
	batchBytesLeast   = 512
	batchBytesMost    = 64 << 20
)

// creationTime is how long an automatically created topic may take to appear.
const creationTime = 3 * time.Second

// DescribeTarget returns the configs of a topic to produce to, as far as the user may see them, and its
// largest batch. Without that, kgo would apply its own limit and report it as a broker error.
func DescribeTarget(ctx context.Context, c *connect.Client, topic string) (configs map[string]string, batchBytes int32) {
	ctx, cancel := c.Bound(ctx)
	defer cancel()
	configs = client.VisibleConfigs(ctx, c.Client, topic)
	limit, err := strconv.ParseInt(configs["max.message.bytes"], 10, 32)
	if err != nil {
		limit = limitOfNewTopic(ctx, c, topic)
	}
	return configs, int32(min(max(limit, batchBytesLeast), batchBytesMost))
}

// autoCreate has the broker create a topic as the first record would, and returns its visible configs.
func autoCreate(ctx context.Context, c *connect.Client, topic string) map[string]string {
	ctx, cancel := c.Bound(ctx)
	defer cancel()
	request := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}, AllowAutoTopicCreation: true}
	// A topic that is being created and one that never will be look alike, so the wait is short.
	waiting, stop := context.WithTimeout(ctx, creationTime)
	defer stop()
	_ = retry.Policy{First: 10 * time.Millisecond, Max: 200 * time.Millisecond}.Until(waiting, func() bool {
		response, err := request.RequestWith(ctx, c.Client)
		return err != nil || len(response.Topics) != 1 || !kerr.IsRetriable(kerr.ErrorForCode(response.Topics[0].ErrorCode))
	}) // the first record reports any failure
	return client.VisibleConfigs(ctx, c.Client, topic)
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
