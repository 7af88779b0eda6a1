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

	"sluice/client"
	"sluice/client/reassign"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/progress"
	"sluice/protocol/uuid"
	"sluice/replication/isr"
)

type (
	topicState     = kmsg.DescribeTopicPartitionsResponseTopic
	partitionState = kmsg.DescribeTopicPartitionsResponseTopicPartition
)

type partitionFilter struct {
	flag, help string
	selects    func(p partitionState, adding []int32, minISR int) bool
}

// partitionFilters restrict --describe to the partitions that any given filter selects.
var partitionFilters = []partitionFilter{
	{"under-replicated-partitions", "whose ISR is below the replication factor", func(p partitionState, adding []int32, _ int) bool {
		return isr.UnderReplicated(p.Replicas, adding, p.ISR)
	}},
	{"unavailable-partitions", "without a leader", func(p partitionState, _ []int32, _ int) bool { return p.LeaderID < 0 }},
	{"under-min-isr-partitions", "whose ISR is below min.insync.replicas", func(p partitionState, _ []int32, minISR int) bool { return p.LeaderID < 0 || len(p.ISR) < minISR }},
	{"at-min-isr-partitions", "whose ISR is at min.insync.replicas", func(p partitionState, _ []int32, minISR int) bool { return len(p.ISR) == minISR }},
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
	t.moves = reassign.TryList(ctx, c.Client)
	reader := configsReader(c, kmsg.ConfigResourceTypeTopic, names)
	for batch := range slices.Chunk(names, client.NamesPerRead) {
		topics, err := describePartitions(ctx, c, batch, t.pageSize)
		if err != nil {
			return t.fail(err)
		}
		for _, name := range batch {
			configs, err := describeConfigs(ctx, reader, name)
			if err := cmp.Or(kerr.ErrorForCode(topics[name].ErrorCode), err); err != nil {
				return t.fail(err)
			}
			progress.Made(ctx)
			t.printTopic(name, topics[name], configs, filters)
		}
	}
	return nil
}

func (t *topicsTool) printTopic(name string, topic topicState, configs []configEntry, filters []partitionFilter) {
	if len(filters) == 0 {
		t.printSummary(name, topic, configs)
	}
	minISR := minInSyncReplicas(configs)
	for _, p := range topic.Partitions {
		adding := t.moves[name][p.Partition].AddingReplicas
		if len(filters) == 0 && !t.summaryOnly || slices.ContainsFunc(filters, func(f partitionFilter) bool { return f.selects(p, adding, minISR) }) {
			t.printPartition(name, p)
		}
	}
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
	var moving string
	if move, found := t.moves[topic][p.Partition]; found {
		moving = fmt.Sprintf("\tAdding Replicas: %s\tRemoving Replicas: %s", output.JoinIDs(move.AddingReplicas), output.JoinIDs(move.RemovingReplicas))
	}
	t.printf("\tTopic: %s\tPartition: %d\tLeader: %s\tReplicas: %s\tIsr: %s%s\tElr: %s\tLastKnownElr: %s\n",
		topic, p.Partition, leader, output.JoinIDs(p.Replicas), output.JoinIDs(p.ISR), moving, output.JoinIDs(p.EligibleLeaderReplicas), output.JoinIDs(p.LastKnownELR))
}

// describePartitions collects all pages of the topics' descriptions, each with its own error code.
func describePartitions(ctx context.Context, c *connect.Client, names []string, pageSize int32) (map[string]topicState, error) {
	request := kmsg.NewPtrDescribeTopicPartitionsRequest()
	request.ResponsePartitionLimit = max(pageSize, 1)
	for _, name := range names {
		request.Topics = append(request.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: name})
	}
	topics := map[string]topicState{}
	for {
		response, err := request.RequestWith(ctx, c)
		if err != nil {
			return nil, err
		}
		for _, page := range response.Topics {
			name := client.Text(page.Topic)
			page.ErrorCode = cmp.Or(topics[name].ErrorCode, page.ErrorCode)
			page.Partitions = append(topics[name].Partitions, page.Partitions...)
			topics[name] = page
		}
		if response.NextCursor == nil {
			return topics, nil
		}
		progress.Made(ctx)
		request.Cursor = &kmsg.DescribeTopicPartitionsRequestCursor{Topic: response.NextCursor.Topic, Partition: response.NextCursor.Partition}
	}
}

func (t *topicsTool) printSummary(name string, topic topicState, configs []configEntry) {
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
		first := topic.Partitions[0]
		replicas = isr.Factor(first.Replicas, t.moves[name][first.Partition].AddingReplicas)
	}
	t.printf("Topic: %s\tTopicId: %s\tPartitionCount: %d\tReplicationFactor: %d\tConfigs: %s\n",
		name, uuid.UUID(topic.TopicID), len(topic.Partitions), replicas, strings.Join(overrides, ","))
}
