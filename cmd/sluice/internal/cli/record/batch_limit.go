package record

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/cmd/sluice/internal/cli/connect"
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
	cluster, err := c.Admin.Metadata(kadm.WithAuthorizedOps(asking), topic)
	if err != nil {
		return batchBytesDefault
	}
	// A denied DescribeConfigs would appear in the audit log, so check the permission first. Brokers
	// before Kafka 2.3 report no operations.
	switch t := cluster.Topics[topic]; {
	case errors.Is(t.Err, kerr.UnknownTopicOrPartition):
		configs, err := c.Admin.DescribeBrokerConfigs(asking, cluster.Controller)
		if n, ok := number(configs, "message.max.bytes"); err == nil && ok {
			return n
		}
	case len(t.AuthorizedOperations) == 0 || slices.Contains(t.AuthorizedOperations, kadm.OpDescribeConfigs):
		configs, err := c.Admin.DescribeTopicConfigs(asking, topic)
		if n, ok := number(configs, "max.message.bytes"); err == nil && ok {
			return n
		}
	}
	return batchBytesDefault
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
