package record

import (
	"context"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/cmd/sluice/cli/connect"
)

// Batch size limits: Kafka's default max.message.bytes, and the range that kgo supports.
const (
	batchBytesDefault = 1048588
	batchBytesLeast   = 512
	batchBytesMost    = 64 << 20
)

// largestBatch returns the topic's max.message.bytes, or the broker's default for a missing topic.
// Otherwise kgo would apply its own limit and report it as a broker error.
func largestBatch(ctx context.Context, c *connect.Client, topic string) int32 {
	asking, cancel := c.Bound(ctx)
	defer cancel()
	configs, err := c.Admin.DescribeTopicConfigs(asking, topic)
	if n, ok := number(configs, "max.message.bytes"); err == nil && ok {
		return n
	}
	if brokers, err := c.Admin.BrokerMetadata(asking); err == nil {
		configs, err = c.Admin.DescribeBrokerConfigs(asking, brokers.Controller)
		if n, ok := number(configs, "message.max.bytes"); err == nil && ok {
			return n
		}
	}
	return batchBytesDefault // the user may have WRITE without DESCRIBE_CONFIGS
}

func number(configs kadm.ResourceConfigs, name string) (int32, bool) {
	for _, resource := range configs {
		for _, config := range resource.Configs {
			if n, err := strconv.ParseInt(config.MaybeValue(), 10, 32); err == nil && config.Key == name {
				return int32(min(max(n, batchBytesLeast), batchBytesMost)), true
			}
		}
	}
	return 0, false
}
