package queue

// Which topics other groups depend on. Each question is one request to each broker, however many
// groups there are.

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/ext/queuewire"
)

// otherGroups are the groups that are not a queue's own.
type otherGroups struct {
	share, consumer []string            // the IDs of the visible ones
	hidden          queuewire.HiddenUse // what the brokers say of the rest
}

// A usage returns the topics on which groups depend.
type usage func(context.Context, otherGroups) ([]string, error)

// exclusiveTopics returns the topics that a queue owns and that no other group uses.
func (c *Client) exclusiveTopics(ctx context.Context, name string, used []string, usedBy usage) (owned []string, err error) {
	for _, topic := range used {
		owner, err := c.owner(ctx, topic)
		if err != nil {
			return nil, err
		}
		if owner == name {
			owned = append(owned, topic)
		}
	}
	if len(owned) == 0 {
		return nil, nil
	}
	listed, hidden, err := c.listGroups(ctx, queuewire.Using{Topics: owned})
	if err != nil {
		return nil, err
	}
	others := otherGroups{hidden: hidden}
	for _, g := range listed {
		switch id := g.Group; {
		case id == name, id == redriveID(name):
		case g.ProtocolType == "share":
			others.share = append(others.share, id)
		default:
			others.consumer = append(others.consumer, id)
		}
	}
	theirs, err := usedBy(ctx, others)
	if err != nil {
		return nil, refusal("find the topics of other groups", err, nil)
	}
	return without(owned, theirs), nil
}

// listGroups returns at least the visible groups that using asks for, and what hidden groups use.
func (c *Client) listGroups(ctx context.Context, using queuewire.Using) (groups []kmsg.ListGroupsResponseGroup, hidden queuewire.HiddenUse, _ error) {
	var request kmsg.ListGroupsRequest
	queuewire.Put(&request.UnknownTags, using)
	for _, shard := range c.kafka.RequestSharded(ctx, &request) { // a merged response would lack the tagged fields
		if shard.Err != nil {
			return nil, hidden, refusal("list groups", shard.Err, nil)
		}
		listed := shard.Resp.(*kmsg.ListGroupsResponse)
		if err := kerr.ErrorForCode(listed.ErrorCode); err != nil {
			return nil, hidden, refusal("list groups", err, nil)
		}
		groups = append(groups, listed.Groups...)
		if use := queuewire.Get[queuewire.HiddenUse](&listed.UnknownTags); use != nil {
			hidden.Read = append(hidden.Read, use.Read...)
			hidden.DeadLetters = append(hidden.DeadLetters, use.DeadLetters...)
		}
	}
	return groups, hidden, nil
}

// unlessHidden drops the error of a group that has gone, or that the caller may not see.
// otherGroups.hidden covers the latter.
func unlessHidden(err error) error {
	return ignore(err, kerr.GroupIDNotFound, kerr.GroupAuthorizationFailed)
}

// topicsUsed is the usage that adds the share groups' dead-letter topics to topicsRead.
func (c *Client) topicsUsed(ctx context.Context, groups otherGroups) ([]string, error) {
	topics, err := c.topicsRead(ctx, groups)
	topics = append(topics, groups.hidden.DeadLetters...)
	if err != nil || len(groups.share) == 0 {
		return topics, err
	}
	var request kmsg.DescribeConfigsRequest
	for _, id := range groups.share {
		request.Resources = append(request.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: id, ConfigNames: []string{deadLetterTopicKey},
		})
	}
	response, err := request.RequestWith(ctx, c.kafka)
	if err != nil {
		return nil, err
	}
	for _, r := range response.Resources {
		err = cmp.Or(err, unlessHidden(kerr.ErrorForCode(r.ErrorCode)))
		for _, config := range r.Configs {
			if config.Value != nil {
				topics = append(topics, *config.Value)
			}
		}
	}
	return topics, err
}

func (c *Client) topicsRead(ctx context.Context, groups otherGroups) (topics []string, err error) {
	topics = append(topics, groups.hidden.Read...)
	if len(groups.consumer) > 0 {
		for _, committed := range c.admin.FetchManyOffsets(ctx, groups.consumer...) {
			err = cmp.Or(err, unlessHidden(committed.Err))
			topics = append(topics, committed.Fetched.Partitions().Topics()...)
		}
	}
	if err != nil || len(groups.share) == 0 {
		return topics, err
	}
	var request kmsg.DescribeShareGroupOffsetsRequest
	for _, id := range groups.share {
		request.Groups = append(request.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: id})
	}
	for _, shard := range c.kafka.RequestSharded(ctx, &request) {
		if shard.Err != nil { // ACLs also refuse the search for a hidden group's coordinator
			err = cmp.Or(err, unlessHidden(shard.Err))
			continue
		}
		for _, g := range shard.Resp.(*kmsg.DescribeShareGroupOffsetsResponse).Groups {
			err = cmp.Or(err, unlessHidden(kerr.ErrorForCode(g.ErrorCode)))
			for _, t := range g.Topics {
				topics = append(topics, t.Topic)
			}
		}
	}
	return topics, err
}
