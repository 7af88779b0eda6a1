package queue

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/ext/queuewire"
)

// A snapshot is what one broker's metadata has under the names of a queue's parts. It comes from one
// request, so that the condition on the group's configs also catches an outdated view of the topics.
type snapshot struct {
	group               map[string]string
	source, deadLetters foundTopic
	hidden              error // why the caller may not even know whether one of the topics exists
}

type foundTopic struct {
	exists  bool
	configs map[string]string
	denied  error // why the caller may not read the configs
}

// snapshot leaves out the dead-letter topic if q has none.
func (c *Client) snapshot(ctx context.Context, q Created) (s snapshot, err error) {
	topics := map[string]*foundTopic{q.Topic: &s.source}
	if q.DeadLetterTopic != "" {
		topics[q.DeadLetterTopic] = &s.deadLetters
	}
	request := kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: q.Name}}}
	for name := range topics {
		request.Resources = append(request.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name})
	}
	response, err := request.RequestWith(ctx, c.kafka)
	if err != nil {
		return s, err
	}
	for name, t := range topics {
		t.configs, err = configsIn(response, kmsg.ConfigResourceTypeTopic, name)
		if errors.Is(err, kerr.TopicAuthorizationFailed) {
			t.denied = err
			_, err = c.layout(ctx, name)
		}
		if errors.Is(err, kerr.TopicAuthorizationFailed) {
			s.hidden = t.denied
		} else if err != nil && !isMissing(err) {
			return s, cmp.Or(t.denied, err)
		}
		t.exists = err == nil
	}
	s.group, err = configsIn(response, kmsg.ConfigResourceTypeGroupConfig, q.Name)
	return s, err
}

// isMissing reports whether an error means that no topic has a name.
func isMissing(err error) bool {
	return errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.InvalidTopicException)
}

// hasQueue reports whether Create has defined a queue, and that still exists.
func (s snapshot) hasQueue(q Created) bool {
	if queuewire.CreatedBySQS(s.group) {
		return s.source.exists || q.Topic != q.Name
	}
	return s.group[queuewire.Enable] == "true"
}

// hadQueue reports whether a group, for which hasQueue is false, was that of a queue.
func (s snapshot) hadQueue(q Created) bool {
	return queuewire.CreatedBySQS(s.group) || !IsQueue(s.group) && s.source.configs[queuewire.Owner] == q.Name
}

// earlierConfigs returns the group's configs if they are from an earlier queue. Others were set for
// the new one, which keeps them.
func (s snapshot) earlierConfigs() map[string]string {
	if s.group[queuewire.Enable] == "" && s.group[queuewire.SQSAttributes] == "" {
		return nil
	}
	return s.group
}
