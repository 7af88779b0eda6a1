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

// awaitCreator returns ErrExists once another caller has created the group, or nil if none does.
func (c *Client) awaitCreator(ctx context.Context, s *Spec) (err error) {
	for range creatorWait.Loop(ctx) {
		err = c.checkAbsent(ctx, s)
		if err != nil {
			break
		}
	}
	return err
}

// checkAbsent is checkGroup, but enables a queue that lacks only that step, since its creator may have died.
func (c *Client) checkAbsent(ctx context.Context, s *Spec) error {
	found := c.checkGroup(ctx, s)
	if !s.Atomic || !errors.Is(found, ErrExists) {
		return found
	}
	configs, err := c.configs(ctx, kmsg.ConfigResourceTypeGroupConfig, s.Name)
	if Unfinished(configs) {
		err = c.enable(ctx, s.Name)
	}
	return cmp.Or(err, found)
}

// enable writes no other config, because a user may have changed it since another caller's enable.
func (c *Client) enable(ctx context.Context, name string) error {
	return c.Update(ctx, name, map[string]string{queuewire.Enable: "true"})
}
