package stopcheck

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
)

const minISRKey = "min.insync.replicas"

// ReadPartitions is Cluster.Partitions for a client of any Kafka cluster. The user needs Describe
// on the cluster, and Describe and DescribeConfigs on every topic of the nodes.
func ReadPartitions(ctx context.Context, c *kgo.Client, nodes []int32) ([]Partition, error) {
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, c)
	if err != nil {
		return nil, client.Failed("list the partitions", err, "")
	}
	var partitions []Partition
	visible := map[string]bool{}
	for _, t := range metadata.Topics {
		topic := client.Text(t.Topic)
		if err := client.Refused("describe topic "+topic, t.ErrorCode, nil); err != nil {
			return nil, err
		}
		visible[topic] = true
		for _, p := range t.Partitions {
			if slices.ContainsFunc(p.Replicas, Query{Nodes: nodes}.stops) {
				partitions = append(partitions, Partition{Topic: topic, Partition: p.Partition, Replicas: p.Replicas, ISR: p.ISR})
			}
		}
	}
	var stopping []int32
	for _, b := range metadata.Brokers {
		if slices.Contains(nodes, b.NodeID) {
			stopping = append(stopping, b.NodeID)
		}
	}
	if err := refuseHiddenTopics(ctx, c, stopping, visible); err != nil {
		return nil, err
	}
	return partitions, readMinISRs(ctx, c, partitions)
}

// refuseHiddenTopics keeps missing ACLs from turning into a yes.
func refuseHiddenTopics(ctx context.Context, c *kgo.Client, brokers []int32, visible map[string]bool) error {
	hidden, err := client.HiddenTopicsOn(ctx, c, brokers, func(topic string) bool { return visible[topic] })
	if len(hidden) > 0 {
		return client.Refused("describe topic "+hidden[0], kerr.TopicAuthorizationFailed.Code, nil)
	}
	return err
}

// readMinISRs sets MinISR in partitions, in which those of one topic are adjacent.
func readMinISRs(ctx context.Context, c *kgo.Client, partitions []Partition) error {
	if len(partitions) == 0 {
		return nil
	}
	req := kmsg.NewPtrDescribeConfigsRequest()
	for i, p := range partitions {
		if i == 0 || p.Topic != partitions[i-1].Topic {
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: p.Topic, ConfigNames: []string{minISRKey},
			})
		}
	}
	resp, err := req.RequestWith(ctx, c)
	if err != nil {
		return client.Failed("read "+minISRKey, err, "")
	}
	minimums := map[string]int{}
	for _, r := range resp.Resources {
		if r.ErrorCode == kerr.UnknownTopicOrPartition.Code {
			minimums[r.ResourceName] = 0 // deleted meanwhile
			continue
		}
		if err := client.Refused("read "+minISRKey+" of topic "+r.ResourceName, r.ErrorCode, r.ErrorMessage); err != nil {
			return err
		}
		for _, entry := range r.Configs {
			if n, err := strconv.Atoi(client.Text(entry.Value)); err == nil && entry.Name == minISRKey {
				minimums[r.ResourceName] = n
			}
		}
	}
	for i, p := range partitions {
		minimum, reported := minimums[p.Topic]
		if !reported {
			return client.Failed("read "+minISRKey+" of topic "+p.Topic, errors.New("the broker did not report it"), "")
		}
		partitions[i].MinISR = minimum
	}
	return nil
}
