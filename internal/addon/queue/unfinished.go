package queue

// The SQS endpoint finds its queues in the metadata, which does not show whether their groups exist.
// Create therefore sets queuewire.Enable on such a queue last. Otherwise, a node that dies before it
// has created the group would leave a queue that accepts messages and never delivers them. Kafka
// workers see no difference, because the other configs imply that one.

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/contract/queuewire"
)

// Unfinished reports whether a group's configs are those of an SQS queue that Create has not completed.
func Unfinished(groupConfigs map[string]string) bool {
	return groupConfigs[queuewire.SQSAttributes] != "" && groupConfigs[queuewire.Enable] == ""
}

// enablesLast leaves out a queue on an existing topic, because a second CreateQueue could not tell
// that topic from one that the first had made.
func (s *Spec) enablesLast() bool { return s.Configs[queuewire.SQSAttributes] != "" && s.Topic == "" }

// finishInterrupted enables a queue whose group exists, if its Create has ended just before that step.
func (c *Client) finishInterrupted(ctx context.Context, name string) error {
	configs, err := c.configs(ctx, kmsg.ConfigResourceTypeGroupConfig, name)
	if err != nil || !Unfinished(configs) {
		return err
	}
	// With the others, because a simultaneous Delete would leave this config alone as a queue.
	configs[queuewire.Enable] = "true"
	return c.alterGroup(ctx, name, nil, configs)
}
