package queue

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/queue/queuewire"
)

// Purge finishes all of a queue's records, including those in flight, and returns how many there
// were just before. Consumers may stay connected. Other groups of the topic are not affected.
// Records from an open transaction on stay, so that the transaction is not delivered in part.
func (c *Client) Purge(ctx context.Context, name string) (purged int64, err error) {
	if _, err := c.settings(ctx, name); err != nil {
		return 0, err
	}
	partitions, err := c.partitions(ctx, name, &queuewire.Inspect{})
	if err != nil || len(partitions) == 0 {
		return 0, err
	}
	ends, err := offsetsOf(c.admin.ListEndOffsets(ctx, topicsOf(partitions)...))
	if err != nil {
		return 0, err
	}
	var offsets kadm.Offsets
	for _, p := range partitions {
		offsets.Add(ends[p.Topic][p.Partition])
		purged += p.Total() - p.Uncommitted
	}
	return purged, retry(ctx, func() error { return c.moveStart(ctx, name, offsets, true) })
}

// PurgeDead discards a queue's dead letters and returns their number.
func (c *Client) PurgeDead(ctx context.Context, name string) (int64, error) {
	topic, err := c.deadLetterTopic(ctx, name)
	if err != nil {
		return 0, err
	}
	letters, err := c.deadLetters(ctx, name, topic)
	if err != nil || letters.to == nil {
		return 0, err
	}
	purged := letters.count()
	letters.from = letters.to
	if err := letters.commit(ctx); err != nil {
		return 0, err
	}
	return purged, letters.trim(ctx)
}

// Deleted lists what became of a deleted queue's topics.
type Deleted struct {
	Name    string   `json:"queue"`
	Deleted []string `json:"deletedTopics"`
	Kept    []string `json:"keptTopics"` // not created for the queue, or used by another group
}

// Delete removes a queue without consumers: its group, its configs and the topics it owns.
func (c *Client) Delete(ctx context.Context, name string) (Deleted, error) {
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
	doomed, err := c.exclusiveTopics(ctx, name, used)
	if err != nil {
		return d, err
	}
	for _, group := range []string{name, redriveID(name)} {
		deleted, err := c.admin.DeleteGroup(ctx, group)
		err = ignore(cmp.Or(err, deleted.Err), kerr.GroupIDNotFound)
		if errors.Is(err, kerr.NonEmptyGroup) {
			return d, refusal("delete group "+group, err, new("stop its consumers first"))
		} else if err != nil {
			return d, refusal("delete group "+group, err, nil)
		}
	}
	for _, topic := range doomed {
		if deleted, err := c.admin.DeleteTopic(ctx, topic); err != nil {
			return d, refusal("delete topic "+topic, err, &deleted.ErrMessage)
		}
		d.Deleted = append(d.Deleted, topic)
	}
	d.Kept = slices.DeleteFunc(used, func(topic string) bool { return slices.Contains(doomed, topic) })
	return d, c.alterGroup(ctx, name, configs, nil)
}

// exclusiveTopics returns the topics that a queue owns and that no other visible group uses.
func (c *Client) exclusiveTopics(ctx context.Context, name string, used []string) (owned []string, err error) {
	for _, topic := range used {
		owner, err := c.owner(ctx, topic)
		if err != nil {
			return nil, err
		}
		if owner == name {
			owned = append(owned, topic)
		}
	}
	groups, err := c.admin.ListGroups(ctx)
	if err != nil {
		return nil, refusal("list groups", err, nil)
	}
	for id, g := range groups {
		if len(owned) == 0 || id == name || id == redriveID(name) {
			continue
		}
		theirs, err := c.topicsUsed(ctx, g)
		err = ignore(err, kerr.GroupIDNotFound, kerr.GroupAuthorizationFailed)
		if err != nil {
			return nil, err
		}
		owned = slices.DeleteFunc(owned, func(topic string) bool { return slices.Contains(theirs, topic) })
	}
	return owned, nil
}

func (c *Client) topicsUsed(ctx context.Context, g kadm.ListedGroup) ([]string, error) {
	if g.ProtocolType == "share" {
		topics, err := c.topics(ctx, g.Group)
		configs, failure := c.configs(ctx, kmsg.ConfigResourceTypeGroupConfig, g.Group)
		return append(topics, configs[deadLetterTopicKey]), cmp.Or(err, failure)
	}
	committed, err := c.admin.FetchOffsets(ctx, g.Group)
	return committed.Partitions().Topics(), err
}
