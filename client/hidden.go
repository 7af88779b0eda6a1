package client

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// HiddenTopics returns the sorted topics of which one broker has a replica, and which the user may not
// describe. Metadata silently omits those, whereas DescribeLogDirs needs only DESCRIBE on the cluster.
// visible reports whether Metadata has listed a topic.
func HiddenTopics(ctx context.Context, broker kmsg.Requestor, visible func(topic string) bool) (hidden []string, _ error) {
	response, err := kmsg.NewPtrDescribeLogDirsRequest().RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
		return nil, err
	}
	var unlisted []string
	for _, dir := range response.Dirs {
		for _, t := range dir.Topics {
			if !visible(t.Topic) {
				unlisted = append(unlisted, t.Topic)
			}
		}
	}
	slices.Sort(unlisted)
	// A topic that has just been created or deleted is unlisted too.
	described, err := DescribeTopics(ctx, broker, slices.Compact(unlisted)...)
	for _, t := range described {
		if t.ErrorCode == kerr.TopicAuthorizationFailed.Code {
			hidden = append(hidden, Text(t.Topic))
		}
	}
	slices.Sort(hidden)
	return hidden, err
}

// HiddenTopicsOn returns the sorted union of HiddenTopics over the given brokers. With an error, it
// returns the topics that it found before.
func HiddenTopicsOn(ctx context.Context, c *kgo.Client, brokers []int32, visible func(topic string) bool) (hidden []string, _ error) {
	for _, id := range brokers {
		own, err := HiddenTopics(ctx, c.Broker(int(id)), visible)
		hidden = append(hidden, own...)
		slices.Sort(hidden)
		hidden = slices.Compact(hidden)
		if err != nil {
			return hidden, Failed(fmt.Sprintf("list the replicas of broker %d", id), err, "")
		}
	}
	return hidden, nil
}
