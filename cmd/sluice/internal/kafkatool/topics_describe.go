package kafkatool

import (
	"context"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/cmd/sluice/cli/connect"
	"sluice/protocol/uuid"
)

func (t *topicsTool) describe(ctx context.Context, c *connect.Client) error {
	names, err := t.matching(ctx, c, !t.ifExists)
	if err != nil {
		return err
	}
	everything := !t.underReplicated && !t.unavailable
	for _, name := range names {
		topic, err := describePartitions(ctx, c, name)
		if err == nil && everything {
			err = t.printSummary(ctx, c, name, topic)
		}
		if err != nil {
			return t.fail(err)
		}
		for _, p := range topic.Partitions {
			leader := fmt.Sprint(p.LeaderID)
			if p.LeaderID < 0 {
				leader = "none"
			}
			if everything || t.underReplicated && len(p.ISR) < len(p.Replicas) || t.unavailable && p.LeaderID < 0 {
				t.printf("\tTopic: %s\tPartition: %d\tLeader: %s\tReplicas: %s\tIsr: %s\tElr: %s\tLastKnownElr: %s\n",
					name, p.Partition, leader, joinIDs(p.Replicas), joinIDs(p.ISR), joinIDs(p.EligibleLeaderReplicas), joinIDs(p.LastKnownELR))
			}
		}
	}
	return nil
}

// describePartitions collects all pages of one topic's description.
func describePartitions(ctx context.Context, c *connect.Client, name string) (topic kmsg.DescribeTopicPartitionsResponseTopic, err error) {
	request := kmsg.NewPtrDescribeTopicPartitionsRequest()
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
			topic.TopicID, topic.Partitions = page.TopicID, append(topic.Partitions, page.Partitions...)
		}
		if response.NextCursor == nil {
			return topic, nil
		}
		request.Cursor = &kmsg.DescribeTopicPartitionsRequestCursor{Topic: name, Partition: response.NextCursor.Partition}
	}
}

func (t *topicsTool) printSummary(ctx context.Context, c *connect.Client, name string, topic kmsg.DescribeTopicPartitionsResponseTopic) error {
	configs, err := describeConfigs(ctx, c, kmsg.ConfigResourceTypeTopic, name)
	if err != nil {
		return err
	}
	var overrides []string
	for _, config := range configs {
		if config.Source != kmsg.ConfigSourceDefaultConfig {
			overrides = append(overrides, config.Name+"="+orNull(config.Value))
		}
	}
	replicas := 0
	if len(topic.Partitions) > 0 {
		replicas = len(topic.Partitions[0].Replicas)
	}
	t.printf("Topic: %s\tTopicId: %s\tPartitionCount: %d\tReplicationFactor: %d\tConfigs: %s\n",
		name, uuid.UUID(topic.TopicID), len(topic.Partitions), replicas, strings.Join(overrides, ","))
	return nil
}

func joinIDs(ids []int32) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(ids), "[]"), " ", ",")
}
