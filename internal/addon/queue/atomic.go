package queue

// The SQS endpoint finds its queues in the metadata, which does not show whether their groups exist,
// and several nodes often create one queue at once. With Spec.Atomic, Create follows two more rules:
//
//   - It sets queuewire.Enable last. A node that dies before it has created the group would otherwise
//     leave a queue that accepts messages and never delivers them. Kafka workers see no difference,
//     because the other configs imply that one.
//   - The caller that has created the topic finishes the queue, and the others wait for it. They would
//     otherwise reset the offsets of a queue that is already in use.

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/base/retry"
	"sluice/internal/contract/queuewire"
)

// creatorWait bounds the wait for the creator of a queue's topic, which may have died.
var creatorWait = retry.Policy{First: 10 * time.Millisecond, Max: 200 * time.Millisecond, Patience: 5 * time.Second}

// Unfinished reports whether a group's configs are those of an SQS queue that Create has not completed.
func Unfinished(groupConfigs map[string]string) bool {
	return groupConfigs[queuewire.SQSAttributes] != "" && groupConfigs[queuewire.Enable] == ""
}

// enablesLast is false for a group that is enabled already, or Create would hide a queue that another
// caller has just finished.
func (s *Spec) enablesLast(groupConfigs map[string]string) bool {
	return s.Atomic && groupConfigs[queuewire.Enable] == ""
}

// awaitCreator returns ErrExists once another caller has finished the queue, or nil if none creates
// the group in time. It enables a queue whose creator has stopped just before that step.
func (c *Client) awaitCreator(ctx context.Context, s *Spec) error {
	var found error
	for range creatorWait.Loop(ctx) {
		found = c.checkGroup(ctx, s)
		if found == nil {
			continue
		}
		if !errors.Is(found, ErrExists) {
			return found
		}
		configs, err := c.configs(ctx, kmsg.ConfigResourceTypeGroupConfig, s.Name)
		if !Unfinished(configs) {
			return cmp.Or(err, found)
		}
	}
	if found == nil {
		return ctx.Err()
	}
	err := c.Update(ctx, s.Name, map[string]string{queuewire.Enable: "true"})
	return cmp.Or(err, found)
}
