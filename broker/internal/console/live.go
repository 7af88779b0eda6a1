package console

import (
	"cmp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/internal/activity"
	"sluice/internal/client/groups"
)

// The most topics and groups in a frame.
const (
	maxLiveTopics = 4
	maxLiveGroups = 8
)

// liveQuery selects a frame. Choosing topics and groups takes time in proportion to the cluster's
// size, so the page does that occasionally and names them in between.
type liveQuery struct {
	Topics   []string `query:"topic" json:"-"`
	Groups   []string `query:"group" json:"-"`
	Discover bool     `query:"discover" json:"-" doc:"Find the topics' groups and, if no topic is named, the busiest topics."`
}

// frame is one sample of the live view. The page derives rates and events from successive frames.
type frame struct {
	TimeMs    int64               `json:"time_ms"`
	Brokers   []brokerStatus      `json:"brokers"`
	Topics    []topic             `json:"topics"`
	Groups    []group             `json:"groups"`
	Flows     []brokerFlow        `json:"flows"`
	Throttles []activity.Throttle `json:"throttles"`
}

type brokerFlow struct {
	activity.Flow
	Broker int32 `json:"broker"`
}

func (c *call) live(q liveQuery) (f frame, err error) {
	if len(q.Topics) > maxLiveTopics || len(q.Groups) > maxLiveGroups {
		return f, badRequest("the live view shows at most %d topics and %d groups", maxLiveTopics, maxLiveGroups)
	}
	topics, err := c.liveTopics(q)
	if err != nil {
		return f, err
	}
	seesClients, err := c.mayDescribeCluster()
	if err != nil {
		return f, err
	}
	var names []string
	for _, t := range topics {
		names = append(names, *t.Topic)
	}
	described := make(chan []*groups.Group, 1)
	go func() { described <- c.liveGroups(q, names) }()
	f.TimeMs = time.Now().UnixMilli()
	all, unreachable := c.reports(reportQuery{Topics: names, Activity: true})
	f.Brokers = c.brokerStatuses(unreachable)
	for _, t := range topics {
		f.Topics = append(f.Topics, newTopic(t, all))
	}
	logs := all.logs(names)
	for _, g := range <-described {
		g.SetLag(logs)
		f.Groups = append(f.Groups, newGroup(g))
	}
	if !seesClients {
		return f, nil
	}
	for broker, r := range all {
		f.Throttles = append(f.Throttles, r.Throttles...)
		for _, flow := range r.Flows {
			if slices.Contains(names, flow.Topic) {
				f.Flows = append(f.Flows, brokerFlow{flow, broker})
			}
		}
	}
	return f, nil
}

// liveTopics returns the topics to show, among those that the user may describe.
func (c *call) liveTopics(q liveQuery) ([]kmsg.MetadataResponseTopic, error) {
	if len(q.Topics) == 0 && !q.Discover {
		return nil, nil
	}
	topics, err := c.metadata(q.Topics...)
	topics = slices.DeleteFunc(topics, func(t kmsg.MetadataResponseTopic) bool {
		return t.ErrorCode != 0 || t.IsInternal && len(q.Topics) == 0
	})
	if len(topics) <= maxLiveTopics {
		return topics, err
	}
	all, _ := c.reports(reportQuery{Activity: true})
	records := map[string]int64{}
	for _, r := range all {
		for _, flow := range r.Flows {
			records[flow.Topic] += int64(flow.Records)
		}
	}
	slices.SortStableFunc(topics, func(a, b kmsg.MetadataResponseTopic) int { return cmp.Compare(records[*b.Topic], records[*a.Topic]) })
	topics = topics[:maxLiveTopics]
	slices.SortFunc(topics, func(a, b kmsg.MetadataResponseTopic) int { return cmp.Compare(*a.Topic, *b.Topic) })
	return topics, nil
}

// liveGroups returns the groups that read the topics, those with members first. It drops their
// partitions in other topics.
func (c *call) liveGroups(q liveQuery, topics []string) (shown []*groups.Group) {
	if len(topics) == 0 || len(q.Groups) == 0 && !q.Discover {
		return nil
	}
	isShown := func(topic string) bool { return slices.Contains(topics, topic) }
	found, _ := c.groups(func(name string) bool { return q.Discover || slices.Contains(q.Groups, name) })
	for _, g := range found {
		g.Partitions = slices.DeleteFunc(g.Partitions, func(p groups.Partition) bool { return !isShown(p.Topic) })
		if !q.Discover || slices.ContainsFunc(g.Topics(), isShown) {
			shown = append(shown, g)
		}
	}
	slices.SortStableFunc(shown, func(a, b *groups.Group) int { return min(1, len(b.Members)) - min(1, len(a.Members)) })
	return shown[:min(len(shown), maxLiveGroups)]
}
