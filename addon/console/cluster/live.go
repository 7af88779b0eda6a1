package cluster

import (
	"cmp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/console/call"
	grouppage "sluice/addon/console/groups"
	"sluice/addon/console/report"
	"sluice/addon/console/topics"
	"sluice/broker/metrics/activity"
	"sluice/client/groups"
	"sluice/protocol/ext/owntopic"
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
	Discover bool     `query:"discover" json:"-" doc:"Find the topics' groups and, if no topic is named, the topics with the most lag or traffic."`
}

// frame is one sample of the live view. The page derives rates and events from successive frames.
type frame struct {
	TimeMs    int64               `json:"time_ms"`
	Brokers   []brokerStatus      `json:"brokers"`
	Topics    []topics.Topic      `json:"topics"`
	Groups    []grouppage.Group   `json:"groups"`
	Flows     []brokerFlow        `json:"flows"`
	Throttles []activity.Throttle `json:"throttles"`
}

type brokerFlow struct {
	activity.Flow
	Broker int32 `json:"broker"`
}

func live(c *call.Call, q liveQuery) (f frame, err error) {
	if len(q.Topics) > maxLiveTopics || len(q.Groups) > maxLiveGroups {
		return f, call.BadRequest("the live view shows at most %d topics and %d groups", maxLiveTopics, maxLiveGroups)
	}
	var readers []*groups.Group
	if q.Discover {
		readers, _ = grouppage.EveryGroup(c, true)
		readers = slices.DeleteFunc(readers, func(g *groups.Group) bool { return g.RedrivenQueue() != "" }) // it is no consumer
	}
	shown, err := liveTopics(c, q, readers)
	if err != nil {
		return f, err
	}
	seesClients, err := c.MayDescribeCluster()
	if err != nil {
		return f, err
	}
	var names []string
	for _, t := range shown {
		names = append(names, *t.Topic)
	}
	described := make(chan []*groups.Group, 1)
	go func() { described <- liveGroups(c, q, readers, names) }()
	f.TimeMs = time.Now().UnixMilli()
	all, unreachable := report.Collect(c, report.ReportQuery{Topics: names, Activity: true})
	f.Brokers = brokerStatuses(c, unreachable)
	for _, t := range shown {
		f.Topics = append(f.Topics, topics.NewTopic(c, t, all))
	}
	logs := all.Logs(names)
	for _, g := range mostNotable(<-described, groups.NewLagSums(logs)) {
		g.SetLag(logs)
		f.Groups = append(f.Groups, grouppage.NewGroup(g))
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

// mostNotable returns the groups to show: first those that lag, then those with members.
func mostNotable(found []*groups.Group, sums groups.LagSums) []*groups.Group {
	lags := map[*groups.Group]int64{}
	for _, g := range found {
		_, lag := sums.Of(g)
		lags[g] = notable(lag)
	}
	slices.SortStableFunc(found, func(a, b *groups.Group) int {
		return cmp.Or(cmp.Compare(lags[b], lags[a]), min(1, len(b.Members))-min(1, len(a.Members)))
	})
	return found[:min(len(found), maxLiveGroups)]
}

// notable ignores the small lag that every busy group has between its commits, which would keep
// changing the choice of topics and groups.
func notable(lag int64) int64 {
	const smallLag = 100
	if lag < smallLag {
		return 0
	}
	return lag
}

// liveTopics returns the topics to show, among those that the user may describe: first those in
// which readers lag, then the busiest.
func liveTopics(c *call.Call, q liveQuery, readers []*groups.Group) ([]kmsg.MetadataResponseTopic, error) {
	if len(q.Topics) == 0 && !q.Discover {
		return nil, nil
	}
	topics, err := c.Metadata(q.Topics...)
	topics = slices.DeleteFunc(topics, func(t kmsg.MetadataResponseTopic) bool {
		return t.ErrorCode != 0 || owntopic.Is(call.TextOf(t.Topic)) && len(q.Topics) == 0
	})
	if len(topics) <= maxLiveTopics {
		return topics, err
	}
	all, _ := report.Collect(c, report.ReportQuery{Activity: true})
	records := map[string]int64{}
	for _, r := range all {
		for _, flow := range r.Flows {
			records[flow.Topic] += int64(flow.Records)
		}
	}
	lags := map[string]int64{} // plus one, so that a topic with readers precedes one without
	for _, g := range grouppage.SummarizeGroups(c, readers, nil).Groups {
		for _, t := range g.Topics {
			lags[t.Topic] = max(lags[t.Topic], t.Lag+1)
		}
	}
	slices.SortStableFunc(topics, func(left, right kmsg.MetadataResponseTopic) int {
		a, b := *left.Topic, *right.Topic
		return cmp.Or(cmp.Compare(notable(lags[b]), notable(lags[a])), cmp.Compare(records[b], records[a]), cmp.Compare(lags[b], lags[a]))
	})
	topics = topics[:maxLiveTopics]
	slices.SortFunc(topics, func(a, b kmsg.MetadataResponseTopic) int { return cmp.Compare(*a.Topic, *b.Topic) })
	return topics, nil
}

// liveGroups returns the named groups or, of those discovered, the ones that read the topics. It
// drops their partitions in other topics.
func liveGroups(c *call.Call, q liveQuery, found []*groups.Group, topics []string) (shown []*groups.Group) {
	if len(topics) == 0 {
		return nil
	}
	if !q.Discover && len(q.Groups) > 0 {
		found, _ = grouppage.FindGroups(c, slices.Sorted(slices.Values(q.Groups)), true)
	}
	isShown := func(topic string) bool { return slices.Contains(topics, topic) }
	for _, g := range found {
		g.Partitions = slices.DeleteFunc(g.Partitions, func(p groups.Partition) bool { return !isShown(p.Topic) })
		if !q.Discover || slices.ContainsFunc(g.Topics(), isShown) {
			shown = append(shown, g)
		}
	}
	return shown
}
