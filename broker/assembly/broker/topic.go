package broker

import (
	"cmp"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Topic describes a topic for CreateTopic.
type Topic struct {
	Name       string
	Partitions int32 // 0 selects num.partitions
	Replicas   int16 // 0 selects default.replication.factor
	Configs    map[string]string
}

// CreateTopic creates a topic without a client connection. On a broker it returns when every
// reachable broker serves the topic. If the controller refuses, the error wraps a *kerr.Error, such
// as kerr.TopicAlreadyExists.
func (b *Broker) CreateTopic(ctx context.Context, t Topic) error {
	topic := kmsg.CreateTopicsRequestTopic{Topic: t.Name, NumPartitions: cmp.Or(t.Partitions, -1), ReplicationFactor: cmp.Or(t.Replicas, -1)}
	for name, value := range t.Configs {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = append(request.Topics, topic)
	response, err := b.slot.Node().CreateTopics(ctx, request)
	if err != nil {
		return fmt.Errorf("create topic %s: %w", t.Name, err)
	}
	for _, result := range response.Topics {
		if err := kerr.ErrorForCode(result.ErrorCode); err != nil {
			if result.ErrorMessage != nil {
				err = fmt.Errorf("%s (%w)", *result.ErrorMessage, err)
			}
			return fmt.Errorf("create topic %s: %w", t.Name, err)
		}
	}
	return nil
}
