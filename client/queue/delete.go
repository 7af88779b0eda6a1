package queue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/protocol/ext/queuewire"
)

// Deleted lists what became of a deleted queue's topics.
type Deleted struct {
	Name    string   `json:"queue"`
	Deleted []string `json:"deletedTopics"`
	Kept    []string `json:"keptTopics"` // not created for the queue, or used by another group
	// Warning says how many jobs a new queue on the kept topics would skip or repeat, or is empty.
	Warning string `json:"-"`
}

// Delete removes a queue without consumers: its group, its configs and the topics it owns. If the
// caller lacks a permission for one of those, it removes none.
func (c *Client) Delete(ctx context.Context, name string) (Deleted, error) {
	var d deletion
	err := whileOutdated(ctx, func() (err error) {
		d, err = c.planDeletion(ctx, name)
		if err != nil {
			return err
		}
		return c.undefine(ctx, d.result.Deleted, replacing(name, d.configs, nil))
	})
	if err != nil {
		return nothingDeleted(name), err
	}
	// The groups go after the write, or a polling worker would start the queue again.
	groupsErr := retryStep(ctx, func() error { return c.deleteGroups(ctx, d.groups) })
	recordsErr := c.deleteRecords(ctx, name, d.unread)
	if err := errors.Join(groupsErr, recordsErr); err != nil {
		return d.result, fmt.Errorf("%w: %w", ErrLeftBehind, err)
	}
	return d.result, nil
}

func nothingDeleted(name string) Deleted {
	return Deleted{Name: name, Deleted: []string{}, Kept: []string{}}
}

// A deletion is what Delete removes.
type deletion struct {
	result  Deleted
	configs map[string]string
	groups  []string
	// unread is the result of unreadEnds. It is from before the write, so that it covers no job of a
	// later queue.
	unread kadm.Offsets
}

func (c *Client) planDeletion(ctx context.Context, name string) (d deletion, err error) {
	d.result = nothingDeleted(name)
	d.configs, err = c.settings(ctx, name)
	if err != nil {
		return d, err
	}
	used, err := c.topics(ctx, name)
	if err != nil {
		return d, err
	}
	if len(used) == 0 { // the queue is not started
		switch _, err := c.layout(ctx, name); {
		case err == nil:
			used = append(used, name)
		case !isMissing(err) && !errors.Is(err, kerr.TopicAuthorizationFailed):
			return d, refusal("describe topic "+name, err, nil)
		}
	}
	if topic := d.configs[deadLetterTopicKey]; topic != "" && !slices.Contains(used, topic) {
		used = append(used, topic)
	}
	doomed, err := c.exclusiveTopics(ctx, name, used, c.topicsUsed)
	if err != nil {
		return d, err
	}
	d.groups, err = c.deletableGroups(ctx, name, d.configs)
	if err != nil {
		return d, err
	}
	d.result.Deleted = append(d.result.Deleted, doomed...)
	d.result.Kept = append(d.result.Kept, without(used, doomed)...)
	if d.configs[queuewire.SQSAttributes] != "" && slices.Contains(d.result.Kept, name) {
		d.unread, err = c.unreadEnds(ctx, name)
	}
	if err == nil {
		d.result.Warning = c.keptJobsWarning(ctx, d)
	}
	return d, err
}

func without(all, excluded []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return slices.Contains(excluded, s) })
}

// deletableGroups returns the groups of a queue that exist. It fails if the queue has consumers, or if
// the caller may not remove those groups and the configs.
func (c *Client) deletableGroups(ctx context.Context, name string, configs map[string]string) (groups []string, err error) {
	add := func(group string, allowed []kadm.ACLOperation, err error) error {
		if err == nil && !allows(allowed, kadm.OpDelete) {
			err = kerr.GroupAuthorizationFailed
		}
		if err == nil {
			groups = append(groups, group)
		}
		return refusal("delete group "+group, ignore(err, kerr.GroupIDNotFound), nil)
	}
	shares, err := c.admin.DescribeShareGroups(ctx, name)
	if err := add(name, shares[name].AuthorizedOperations, cmp.Or(err, shares[name].Err)); err != nil {
		return nil, err
	}
	// The write checks this too, but a preview has none.
	if len(groups) > 0 && !allows(shares[name].AuthorizedOperations, kadm.OpAlterConfigs) {
		return nil, refusal("configure group "+name, kerr.GroupAuthorizationFailed, nil)
	}
	if len(shares[name].Members) > 0 {
		return nil, errHasConsumers(name)
	}
	id := redriveID(name)
	redrives, err := c.admin.DescribeGroups(ctx, id)
	err = cmp.Or(err, redrives[id].Err)
	redriven := configs[deadLetterTopicKey] != "" && !mayHaveDeadLetterQueue(name, configs)
	if !redriven && errors.Is(err, kerr.GroupAuthorizationFailed) {
		err = kerr.GroupIDNotFound // the queue's users have no use for a permission on that group
	}
	if err := add(id, redrives[id].AuthorizedOperations, err); err != nil {
		return nil, err
	}
	return groups, nil
}

func allows(allowed []kadm.ACLOperation, op kadm.ACLOperation) bool {
	return slices.Contains(allowed, op) || slices.Contains(allowed, kadm.OpAll)
}

func errHasConsumers(group string) error {
	return refusal("delete group "+group, kerr.NonEmptyGroup, new("stop its consumers first; one that was killed counts until its session times out"))
}

func (c *Client) deleteGroups(ctx context.Context, groups []string) error {
	for _, group := range groups {
		err := ignore(c.DeleteProgress(ctx, group), kerr.GroupIDNotFound) // the coordinator may still see the queue
		if errors.Is(err, kerr.NonEmptyGroup) {
			return errHasConsumers(group)
		}
		if err != nil {
			return refusal("delete group "+group, err, nil)
		}
	}
	return nil
}

// unreadEnds returns the ends of a queue's topic if it is kept only because other queues write their
// dead letters to it. Delete empties it, so that a later queue starts with just the letters that follow.
func (c *Client) unreadEnds(ctx context.Context, name string) (kadm.Offsets, error) {
	if unread, err := c.exclusiveTopics(ctx, name, []string{name}, c.topicsRead); len(unread) == 0 {
		return nil, err
	}
	return offsetsOf(c.admin.ListEndOffsets(ctx, name))
}

func (c *Client) deleteRecords(ctx context.Context, name string, ends kadm.Offsets) error {
	if len(ends) == 0 {
		return nil
	}
	deleted, err := c.admin.DeleteRecords(ctx, ends)
	return refusal("delete the records of "+name, cmp.Or(err, deleted.Error()), nil)
}
