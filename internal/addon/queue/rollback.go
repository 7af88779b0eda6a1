package queue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// rollbackTimeout is the time for each step of a rollback. It is separate from the caller's, whose
// end may be the failure.
const rollbackTimeout = 10 * time.Second

// creation is one call of Create, with what it must undo after a failure.
type creation struct {
	*Client
	group             string
	applied, previous map[string]string // the group's configs, and what they replaced

	foundSource bool     // createSource has found that the topic exists
	made        []string // topics that ensureTopic created, or may have
	started     bool     // start has tried to create the group
}

// rollback goes on after a failed step, and says what is left. The topics go first: a group can be
// deleted without the share coordinator only once its topics are gone. The configs go last, so that
// no worker fetches without them.
func (c *creation) rollback(ctx context.Context) error {
	var left []error
	undo := func(what string, step func(context.Context) error) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rollbackTimeout)
		defer cancel()
		if err := step(ctx); err != nil {
			left = append(left, fmt.Errorf("%s is left behind: %w", what, err))
		}
	}
	for _, topic := range slices.Backward(c.made) {
		undo("topic "+topic, func(ctx context.Context) error { return c.removeIfEmpty(ctx, topic) })
	}
	if c.started {
		undo("group "+c.group, c.removeGroup)
	}
	undo("the configuration of group "+c.group, func(ctx context.Context) error { return c.alterGroup(ctx, c.group, c.applied, c.previous) })
	return errors.Join(left...)
}

// removeGroup looks before it deletes, because a deletion would wait for a missing coordinator. A
// group with workers is theirs.
func (c *creation) removeGroup(ctx context.Context) error {
	groups, err := c.admin.ListGroups(ctx)
	if _, exists := groups[c.group]; !exists {
		return err
	}
	deleted, err := c.admin.DeleteGroup(ctx, c.group)
	return ignore(cmp.Or(err, deleted.Err), kerr.GroupIDNotFound, kerr.NonEmptyGroup)
}

// removeIfEmpty keeps a topic with records, since producers may have been waiting for it.
func (c *creation) removeIfEmpty(ctx context.Context, topic string) error {
	err := retryStep(ctx, func() error { // a new topic takes a moment to reach every broker
		ends, err := offsetsOf(c.admin.ListEndOffsets(ctx, topic))
		if err != nil {
			return err
		}
		for _, end := range ends[topic] {
			if end.At > 0 {
				return errors.New("it already holds records")
			}
		}
		_, err = c.admin.DeleteTopic(ctx, topic)
		return err
	})
	return ignore(err, kerr.UnknownTopicOrPartition)
}
