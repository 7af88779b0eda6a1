package await

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client/groups"
	"sluice/protocol/ext/report"
	"sluice/protocol/topicpartition"
)

// Assigned waits until a group will get a record that is sent now, whatever its auto.offset.reset is. That
// needs a member and a position for each partition of a topic or, if topic is "", of all that the members
// subscribe to. A position is a committed offset, or a Fetch that the test controls have seen.
//
// The ID "" stands for all groups that have members and read the topic, of which there must be one.
func Assigned(ctx context.Context, cl *kgo.Client, id, topic string) error {
	c := newRemote(cl)
	return poll(ctx, func() error { return assigned(ctx, c, id, topic) })
}

func assigned(ctx context.Context, c cluster, id, topic string) error {
	before, err := awaitedGroups(ctx, c, id, topic)
	if err != nil {
		return err
	}
	for _, g := range before {
		if err := positioned(ctx, c, g, topic); err != nil {
			return err
		}
	}
	// A rebalance in the meantime may have discarded the positions.
	after, err := awaitedGroups(ctx, c, id, topic)
	same := func(a, b *groups.Group) bool {
		return a.ID == b.ID && a.State == b.State && reflect.DeepEqual(a.Members, b.Members)
	}
	if err == nil && !slices.EqualFunc(before, after, same) {
		return errMembersChanged
	}
	return err
}

// awaitedGroups returns the groups that the arguments of Assigned select, or fails if there is none.
func awaitedGroups(ctx context.Context, c cluster, id, topic string) ([]*groups.Group, error) {
	if id != "" {
		g, err := c.group(ctx, id)
		return []*groups.Group{g}, err
	}
	active, err := c.activeGroups(ctx)
	if err != nil {
		return nil, err
	}
	active = slices.DeleteFunc(active, func(g *groups.Group) bool {
		readsOthers := topic != "" && showsAllTopics(g) && !slices.Contains(subscribed(g), topic)
		return g.State == abandoned || readsOthers
	})
	if len(active) == 0 {
		return nil, missingGroup{topic: topic}
	}
	return active, nil
}

// positioned returns nil if a group has a member and a position for each partition of the topic.
func positioned(ctx context.Context, c cluster, g *groups.Group, topic string) error {
	if g.State != stable {
		return errUnstable(g)
	}
	topics, err := narrow(g.ID, subscribed(g), topic)
	if err != nil {
		return err
	}
	var uncommitted []groups.Partition
	logs := c.logs(ctx, topics)
	// A group needs one of its topics. It does not wait for the others, which may never be created.
	isMissing := func(name string) bool { return errors.Is(logs[name].Err, kerr.UnknownTopicOrPartition) }
	if existing := slices.DeleteFunc(slices.Clone(topics), isMissing); len(existing) > 0 {
		topics = existing
	}
	for _, name := range topics {
		partitions, err := positions(g, name, logs[name])
		if err != nil {
			return err
		}
		for _, p := range partitions {
			if !isAssigned(g, p) {
				return fmt.Errorf("group %s has not assigned %s-%d to a member", g.ID, name, p.Partition)
			}
			if needsReset(g, p) {
				uncommitted = append(uncommitted, p)
			}
		}
	}
	return fetching(ctx, c, g, uncommitted)
}

// needsReset reports whether auto.offset.reset, or that of a share group, decides the position.
func needsReset(g *groups.Group, p groups.Partition) bool {
	if g.Type == groups.Share {
		return p.Committed == groups.Unknown
	}
	return p.Committed < p.Start || p.Committed > p.End
}

func isAssigned(g *groups.Group, p groups.Partition) bool {
	return p.Owner != nil || slices.ContainsFunc(g.Members, func(m groups.Member) bool { return m.Assignment.Lookup(p.Topic, p.Partition) })
}

func errNotFetching(g *groups.Group, p groups.Partition) error {
	return fmt.Errorf("group %s has not begun to fetch %s-%d", g.ID, p.Topic, p.Partition)
}

// fetching returns nil if a group has chosen its positions in the partitions.
func fetching(ctx context.Context, c cluster, g *groups.Group, partitions []groups.Partition) error {
	if len(partitions) == 0 {
		return nil
	}
	check := ownersFetching
	if g.Type == groups.Share {
		check = sharesStarted
	}
	err := check(ctx, c, g, partitions)
	if errors.Is(err, report.ErrAbsent) {
		p := partitions[0]
		return fmt.Errorf("group %s has no valid offset in %s-%d, and only a broker with test controls shows whether it is fetching", g.ID, p.Topic, p.Partition)
	}
	return err
}

func sharesStarted(ctx context.Context, c cluster, g *groups.Group, partitions []groups.Partition) error {
	started, err := c.startedShares(ctx, g.ID)
	if err != nil {
		return err
	}
	for _, p := range partitions {
		if !slices.Contains(started, topicpartition.Of(p.Topic, p.Partition).String()) {
			return errNotFetching(g, p)
		}
	}
	return nil
}

// ownersFetching returns nil if the owners of the partitions have fetched them since their assignment. Many
// clients have one default ID, so each group whose owner has the same ID must account for a connection.
func ownersFetching(ctx context.Context, c cluster, g *groups.Group, partitions []groups.Partition) error {
	fetchers, err := c.fetchers(ctx, g.Coordinator.NodeID)
	if err != nil {
		return err
	}
	active, err := c.activeGroups(ctx) // after the fetchers, or a new group's fetch would pass for that of g
	if err != nil {
		return err
	}
	for _, p := range partitions {
		clientID := p.Owner.ClientID
		connections := fetchers[clientID][topicpartition.Of(p.Topic, p.Partition).String()]
		if connections == 0 {
			return errNotFetching(g, p)
		}
		var others []string
		for _, other := range active {
			if other.ID != g.ID && mayFetch(other, clientID, p) {
				others = append(others, other.ID)
			}
		}
		if connections <= len(others) {
			return fmt.Errorf("%w, or group %s has not: both have the client ID %q, so give one its own client.id", errNotFetching(g, p), others[0], clientID)
		}
	}
	return nil
}

// mayFetch reports whether a member with the client ID may be fetching a partition for a group.
func mayFetch(g *groups.Group, clientID string, p groups.Partition) bool {
	if g.State == abandoned {
		return false
	}
	if g.State != stable { // it may not show what its members still hold
		return slices.ContainsFunc(g.Members, func(m groups.Member) bool { return m.ClientID == clientID })
	}
	owner := g.Position(p.Topic, p.Partition).Owner
	return owner != nil && owner.ClientID == clientID
}
