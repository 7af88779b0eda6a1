package await

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client/groups"
)

// Group waits until a group has committed every record of a topic or, if topic is "", of all topics that
// it has offsets in or subscribes to. Many clients never commit past a transaction's marker or aborted
// records, so those do not count, provided that the user may read the topic.
func Group(ctx context.Context, cl *kgo.Client, id, topic string) error {
	c := newRemote(cl)
	return poll(ctx, func() error { return groupFinished(ctx, c, id, topic) })
}

func groupFinished(ctx context.Context, c cluster, id, topic string) error {
	find := func() ([]reader, error) {
		g, err := c.group(ctx, id)
		if err != nil {
			return nil, err
		}
		if topic == "" && !showsAllTopics(g) {
			return nil, errUnstable(g)
		}
		topics, err := narrow(id, sortedSet(append(g.Topics(), subscribed(g)...)), topic)
		// A group that has begun to read does not wait for its other topics, which may never be created.
		mustExist := topic != "" || len(g.Partitions) == 0
		return []reader{{Group: g, topics: topics, mustExist: mustExist}}, err
	}
	return finished(ctx, c, find, func() error { return nil })
}

// showsAllTopics can be false during a rebalance. Apache Kafka then shows no subscriptions of a classic
// group, and the other types have not assigned the topics of a new regex or topology.
func showsAllTopics(g *groups.Group) bool {
	hidden := func(m groups.Member) bool { return len(m.Subscription) == 0 }
	if g.Type == groups.Classic && len(g.Members) > 0 && !slices.ContainsFunc(g.Members, hidden) {
		return true
	}
	return g.State == stable || g.State == empty || g.Type == groups.Consumer && g.State == reconciling
}

// narrow returns the topics of a group that a wait is about: the given one, or all for "".
func narrow(id string, topics []string, topic string) ([]string, error) {
	switch {
	case len(topics) == 0:
		return nil, fmt.Errorf("group %s reads no topic", id)
	case topic != "" && !slices.Contains(topics, topic):
		return nil, fmt.Errorf("group %s does not read topic %s, but %s", id, topic, nearest(topics, topic))
	case topic != "":
		return []string{topic}, nil
	}
	return topics, nil
}
