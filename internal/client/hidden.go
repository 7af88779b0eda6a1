package client

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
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
