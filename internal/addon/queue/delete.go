package queue

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/internal/contract/queuewire"
)

// Deleted lists what became of a deleted queue's topics.
type Deleted struct {
	Name    string   `json:"queue"`
	Deleted []string `json:"deletedTopics"`
	Kept    []string `json:"keptTopics"` // not created for the queue, or used by another group
}

// Delete removes a queue without consumers: its group, its configs and the topics it owns. If the
// caller lacks a permission for one of those, it removes none.
func (c *Client) Delete(ctx context.Context, name string) (Deleted, error) {
	return c.remove(ctx, name, false)
}

func (c *Client) remove(ctx context.Context, name string, dryRun bool) (Deleted, error) {
	d := Deleted{Name: name, Deleted: []string{}, Kept: []string{}}
	configs, err := c.settings(ctx, name)
	if err != nil {
		return d, err
	}
	used, err := c.topics(ctx, name)
	if err != nil {
		return d, err
	}
	if _, err := c.layout(ctx, name); err == nil && len(used) == 0 {
		used = append(used, name) // an interrupted Delete has removed the group
	}
	if topic := configs[deadLetterTopicKey]; topic != "" {
		used = append(used, topic)
	}
	doomed, err := c.exclusiveTopics(ctx, name, used, c.topicsUsed)
	if err != nil {
		return d, err
	}
	groups, err := c.deletableGroups(ctx, name, configs)
	if err != nil {
		return d, err
	}
	if dryRun {
		return Deleted{name, append(d.Deleted, doomed...), append(d.Kept, without(used, doomed)...)}, nil
	}
	// A caller without DELETE on a topic may have it on the cluster, which no API reports. Such a topic
	// goes first, so that a denial finds the queue whole.
	doubtful, err := c.topicsWithoutDelete(ctx, doomed)
	if err != nil {
		return d, err
	}
	if err := c.deleteTopics(ctx, doubtful, &d); err != nil {
		return d, err
	}
	if err := c.deleteGroups(ctx, groups); err != nil {
		return d, err
	}
	if err := c.deleteTopics(ctx, without(doomed, doubtful), &d); err != nil {
		return d, err
	}
	d.Kept = append(d.Kept, without(used, doomed)...)
	if configs[queuewire.SQSAttributes] != "" && slices.Contains(d.Kept, name) {
		if err := c.emptyUnread(ctx, name); err != nil {
			return d, err
		}
	}
	// The configs go last, because they let another call find what an interrupted one has left.
	return d, c.alterGroup(ctx, name, configs, nil)
}

func without(all, excluded []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return slices.Contains(excluded, s) })
}

// deletableGroups returns the groups of a queue that exist. It fails if the queue has consumers, or if
// the caller may not remove those groups and the configs.
func (c *Client) deletableGroups(ctx context.Context, name string, configs map[string]string) (groups []string, err error) {
	add := func(group string, allowed []kadm.ACLOperation, err error) error {
		if err == nil && !allowsDelete(allowed) {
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
	trial := alterGroupRequest(name, configs, nil)
	trial.ValidateOnly = true
	return groups, c.sendAlterGroup(ctx, trial)
}

func allowsDelete(allowed []kadm.ACLOperation) bool {
	return slices.Contains(allowed, kadm.OpDelete) || slices.Contains(allowed, kadm.OpAll)
}

func errHasConsumers(group string) error {
	return refusal("delete group "+group, kerr.NonEmptyGroup, new("stop its consumers first; one that was killed counts until its session times out"))
}

func (c *Client) topicsWithoutDelete(ctx context.Context, topics []string) ([]string, error) {
	if len(topics) == 0 {
		return nil, nil // no names would ask for all topics
	}
	details, err := c.admin.ListTopics(kadm.WithAuthorizedOps(ctx), topics...)
	allowed := func(topic string) bool { return allowsDelete(details[topic].AuthorizedOperations) }
	return slices.DeleteFunc(slices.Clone(topics), allowed), refusal("describe topics", err, nil)
}

func (c *Client) deleteTopics(ctx context.Context, topics []string, d *Deleted) error {
	for _, topic := range topics {
		if deleted, err := c.admin.DeleteTopic(ctx, topic); err != nil {
			return refusal("delete topic "+topic, err, &deleted.ErrMessage)
		}
		d.Deleted = append(d.Deleted, topic)
	}
	return nil
}

func (c *Client) deleteGroups(ctx context.Context, groups []string) error {
	for _, group := range groups {
		deleted, err := c.admin.DeleteGroup(ctx, group)
		err = ignore(cmp.Or(err, deleted.Err), kerr.GroupIDNotFound)
		if errors.Is(err, kerr.NonEmptyGroup) {
			return errHasConsumers(group)
		}
		if err != nil {
			return refusal("delete group "+group, err, nil)
		}
	}
	return nil
}

// emptyUnread deletes the records of a queue's topic if it is kept only because other queues write
// their dead letters to it. A later queue of that name then starts with just the letters that follow.
func (c *Client) emptyUnread(ctx context.Context, name string) error {
	if unread, err := c.exclusiveTopics(ctx, name, []string{name}, c.topicsRead); len(unread) == 0 {
		return err
	}
	ends, err := offsetsOf(c.admin.ListEndOffsets(ctx, name))
	if err != nil {
		return err
	}
	deleted, err := c.admin.DeleteRecords(ctx, ends)
	return refusal("delete the records of "+name, cmp.Or(err, deleted.Error()), nil)
}
