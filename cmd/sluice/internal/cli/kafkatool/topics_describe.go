package kafkatool

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/client"
	"sluice/protocol/uuid"
)

type partitionState = kmsg.DescribeTopicPartitionsResponseTopicPartition

type partitionFilter struct {
	flag, help string
	selects    func(p partitionState, minISR int) bool
}

// partitionFilters restrict --describe to the partitions that any given filter selects.
var partitionFilters = []partitionFilter{
	{"under-replicated-partitions", "with a replica outside the ISR", func(p partitionState, _ int) bool { return len(p.ISR) < len(p.Replicas) }},
	{"unavailable-partitions", "without a leader", func(p partitionState, _ int) bool { return p.LeaderID < 0 }},
	{"under-min-isr-partitions", "whose ISR is below min.insync.replicas", func(p partitionState, minISR int) bool { return p.LeaderID < 0 || len(p.ISR) < minISR }},
	{"at-min-isr-partitions", "whose ISR is at min.insync.replicas", func(p partitionState, minISR int) bool { return len(p.ISR) == minISR }},
}

func (t *topicsTool) describe(ctx context.Context, c *connect.Client) error {
	filters := slices.DeleteFunc(slices.Clone(partitionFilters), func(f partitionFilter) bool { return !t.flags.Changed(f.flag) })
	if t.summaryOnly && len(filters) > 0 {
		return fmt.Errorf("--topics-with-overrides excludes --%s", filters[0].flag)
	}
	names, err := t.matching(ctx, c, !t.ifExists)
	if err != nil {
		return err
	}
	for _, name := range names {
		topic, topicErr := describePartitions(ctx, c, name, t.pageSize)
		configs, configsErr := describeConfigs(ctx, c, kmsg.ConfigResourceTypeTopic, name)
		if err := cmp.Or(topicErr, configsErr); err != nil {
			return t.fail(err)
		}
		client.Progressed(ctx)
		if len(filters) == 0 {
			t.printSummary(name, topic, configs)
		}
		minISR := minInSyncReplicas(configs)
		for _, p := range topic.Partitions {
			if len(filters) == 0 && !t.summaryOnly || slices.ContainsFunc(filters, func(f partitionFilter) bool { return f.selects(p, minISR) }) {
				t.printPartition(name, p)
			}
		}
	}
	return nil
}

func minInSyncReplicas(configs []configEntry) (n int) {
	for _, config := range configs {
		if config.Name == "min.insync.replicas" {
			n, _ = strconv.Atoi(orNull(config.Value)) // the broker has validated it
		}
	}
	return n
}

func (t *topicsTool) printPartition(topic string, p partitionState) {
	leader := fmt.Sprint(p.LeaderID)
	if p.LeaderID < 0 {
		leader = "none"
	}
	t.printf("\tTopic: %s\tPartition: %d\tLeader: %s\tReplicas: %s\tIsr: %s\tElr: %s\tLastKnownElr: %s\n",
		topic, p.Partition, leader, output.JoinIDs(p.Replicas), output.JoinIDs(p.ISR), output.JoinIDs(p.EligibleLeaderReplicas), output.JoinIDs(p.LastKnownELR))
}

// describePartitions collects all pages of one topic's description.
func describePartitions(ctx context.Context, c *connect.Client, name string, pageSize int32) (topic kmsg.DescribeTopicPartitionsResponseTopic, err error) {
	request := kmsg.NewPtrDescribeTopicPartitionsRequest()
	request.ResponsePartitionLimit = max(pageSize, 1)
	request.Topics = []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: name}}
	for {
		response, err := request.RequestWith(ctx, c)
		if err != nil {
			return topic, err
		}
		for _, page := range response.Topics {
			if err := kerr.ErrorForCode(page.ErrorCode); err != nil {
				return topic, err
			}
			topic.TopicID = page.TopicID
			topic.Partitions = append(topic.Partitions, page.Partitions...)
		}
		if response.NextCursor == nil {
			return topic, nil
		}
		request.Cursor = &kmsg.DescribeTopicPartitionsRequestCursor{Topic: name, Partition: response.NextCursor.Partition}
	}
}

func (t *topicsTool) printSummary(name string, topic kmsg.DescribeTopicPartitionsResponseTopic, configs []configEntry) {
	var overrides []string
	for _, config := range configs {
		if config.Source != kmsg.ConfigSourceDefaultConfig {
			overrides = append(overrides, config.Name+"="+orNull(config.Value))
		}
	}
	if t.summaryOnly && len(overrides) == 0 {
		return
	}
	replicas := 0
	if len(topic.Partitions) > 0 {
		replicas = len(topic.Partitions[0].Replicas)
	}
	t.printf("Topic: %s\tTopicId: %s\tPartitionCount: %d\tReplicationFactor: %d\tConfigs: %s\n",
		name, uuid.UUID(topic.TopicID), len(topic.Partitions), replicas, strings.Join(overrides, ","))
}
