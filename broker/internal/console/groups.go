package console

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type groupName struct {
	Group string `query:"group" json:"-"`
}

type group struct {
	Name        string        `json:"name"`
	Type        string        `json:"type" doc:"classic, consumer, share or streams."`
	State       string        `json:"state"`
	Assignor    string        `json:"assignor"`
	Coordinator int32         `json:"coordinator"`
	Lag         int64         `json:"lag,string" doc:"-1 if no partition's lag is known."`
	Members     []member      `json:"members"`
	Offsets     []groupOffset `json:"offsets"`

	err error // from describing the group
}

type member struct {
	ID         string           `json:"id"`
	ClientID   string           `json:"client_id"`
	Host       string           `json:"host"`
	Assignment []topicPartition `json:"assignment"`
}

type topicPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
}

func (a topicPartition) compare(b topicPartition) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

// groupOffset is a group's position in a partition. -1 stands for an unknown value.
type groupOffset struct {
	topicPartition
	Committed int64 `json:"committed,string" doc:"For a share group, the start offset."`
	End       int64 `json:"end,string"`
	Lag       int64 `json:"lag,string"`
	AgeMs     int64 `json:"age_ms" doc:"Of the next unread record."`
}

func (g *group) addOffset(p topicPartition, committed, lag int64) {
	g.Offsets = append(g.Offsets, groupOffset{topicPartition: p, Committed: committed, Lag: lag, End: -1, AgeMs: -1})
}

// groups describes the selected groups, sorted by name and without lag.
func (c *call) groups(selected func(name string) bool) (groups []group, unreachable []int32) {
	byBroker, unreachable := askBrokers(c, func(ctx context.Context, id int32) (groups []group, err error) {
		broker := c.client.Broker(int(id))
		listed, err := kmsg.NewPtrListGroupsRequest().RequestWith(ctx, broker)
		if err != nil {
			return nil, err
		}
		byType := map[string]groupBatch{}
		for _, l := range listed.Groups {
			if kind := strings.ToLower(l.GroupType); selected(l.Group) {
				if byType[kind] == nil {
					byType[kind] = groupBatch{}
				}
				byType[kind][l.Group] = &group{Name: l.Group, Type: kind, State: l.GroupState, Coordinator: id}
			}
		}
		for kind, batch := range byType {
			for _, step := range groupTypes[kind] {
				if err := step(batch, coordinator{ctx, broker, c.node.Image}); err != nil {
					return nil, err
				}
			}
			for _, g := range batch {
				g.addAssigned()
				groups = append(groups, *g)
			}
		}
		return groups, kerr.ErrorForCode(listed.ErrorCode)
	})
	groups = slices.Concat(slices.Collect(maps.Values(byBroker))...)
	slices.SortFunc(groups, func(a, b group) int { return cmp.Compare(a.Name, b.Name) })
	// Two brokers may list a group while its coordinator moves.
	return slices.CompactFunc(groups, func(a, b group) bool { return a.Name == b.Name }), unreachable
}

func everyGroup(string) bool { return true }

// addAssigned adds the assigned partitions that have no committed offset, and sorts the lists.
func (g *group) addAssigned() {
	for _, m := range g.Members {
		slices.SortFunc(m.Assignment, topicPartition.compare)
		for _, p := range m.Assignment {
			g.addOffset(p, -1, -1)
		}
	}
	slices.SortStableFunc(g.Offsets, func(a, b groupOffset) int { return a.compare(b.topicPartition) })
	g.Offsets = slices.CompactFunc(g.Offsets, func(a, b groupOffset) bool { return a.topicPartition == b.topicPartition })
	slices.SortFunc(g.Members, func(a, b member) int { return cmp.Or(cmp.Compare(a.ClientID, b.ClientID), cmp.Compare(a.ID, b.ID)) })
}

// setLag fills in the partitions that have an offset. The coordinator returns offsets only for
// topics that the user may describe, whereas an assignment can name any topic.
func (g *group) setLag(all reports) {
	g.Lag = -1
	for i := range g.Offsets {
		o := &g.Offsets[i]
		if log, known := all.log(o.Topic, o.Partition); known && o.Committed >= 0 {
			o.End = log.HighWatermark
			if o.Lag < 0 { // a share group reports its own
				o.Lag = max(0, o.End-max(o.Committed, log.Start))
			}
		}
		g.Lag = addLag(g.Lag, o.Lag)
	}
}

// addLag adds two lags, of which either can be unknown (-1). The sum is unknown if both are.
func addLag(a, b int64) int64 {
	if a < 0 || b < 0 {
		return max(a, b)
	}
	return a + b
}

func (c *call) setLags(groups []group) {
	topics := map[string]bool{}
	for _, g := range groups {
		for _, o := range g.Offsets {
			topics[o.Topic] = true
		}
	}
	all, _ := c.reports(reportQuery{Topics: slices.Collect(maps.Keys(topics))})
	for i := range groups {
		groups[i].setLag(all)
	}
}

type groupList struct {
	Groups      []groupSummary `json:"groups"`
	Unreachable []int32        `json:"unreachable"`
}

type groupSummary struct {
	Name    string     `json:"name"`
	Type    string     `json:"type"`
	State   string     `json:"state"`
	Members int        `json:"members"`
	Lag     int64      `json:"lag,string"`
	Topics  []topicLag `json:"topics"`
}

type topicLag struct {
	Topic string `json:"topic"`
	Lag   int64  `json:"lag,string"`
}

func (c *call) listGroups(empty) (groupList, error) {
	groups, unreachable := c.groups(everyGroup)
	c.setLags(groups)
	list := groupList{Unreachable: unreachable}
	for _, g := range groups {
		s := groupSummary{Name: g.Name, Type: g.Type, State: g.State, Members: len(g.Members), Lag: g.Lag}
		for i, o := range g.Offsets {
			if i == 0 || g.Offsets[i-1].Topic != o.Topic {
				s.Topics = append(s.Topics, topicLag{Topic: o.Topic, Lag: -1})
			}
			topic := &s.Topics[len(s.Topics)-1]
			topic.Lag = addLag(topic.Lag, o.Lag)
		}
		list.Groups = append(list.Groups, s)
	}
	return list, nil
}

func (c *call) describeGroup(q groupName) (group, error) {
	groups, unreachable := c.groups(func(name string) bool { return name == q.Group })
	switch {
	case len(groups) > 0:
		c.setLags(groups)
		c.setAges(groups[0].Offsets)
		return groups[0], groups[0].err
	case len(unreachable) > 0:
		return group{}, fmt.Errorf("the group was not found, but broker %d did not list its groups", unreachable[0])
	}
	return group{}, explainf(kerr.GroupIDNotFound, "Group %q does not exist.", q.Group)
}

func (c *call) deleteGroup(q groupName) (empty, error) {
	_, err := c.admin.DeleteGroup(c, q.Group)
	return empty{}, err
}

type offsetReset struct {
	groupName
	Topic     string `json:"topic"`
	Partition *int32 `json:"partition,omitempty"`
	To        string `json:"to" doc:"oldest, newest, offset or time."`
	At        int64  `json:"at,string,omitempty" doc:"The offset, which is clamped to the log, or Unix milliseconds."`
}

func (c *call) resetOffsets(q offsetReset) (empty, error) {
	if !slices.Contains([]string{"oldest", "newest", "offset", "time"}, q.To) {
		return empty{}, badRequest("to must be oldest, newest, offset or time")
	}
	g, err := c.describeGroup(q.groupName)
	if err != nil {
		return empty{}, err
	}
	if len(g.Members) > 0 {
		return empty{}, explain(kerr.NonEmptyGroup, "Stop the group's members before resetting its offsets.")
	}
	_, ranges, err := c.ranges(recordQuery{topicName: topicName{q.Topic}, Partition: q.Partition, From: q.To, At: q.At})
	if err != nil {
		return empty{}, err
	}
	var offsets kadm.Offsets
	for _, r := range ranges {
		if q.To == "newest" {
			r.Start = r.End
		}
		offsets.AddOffset(q.Topic, r.Partition, r.Start, -1)
	}
	if g.Type == "share" {
		results, err := c.admin.AlterShareGroupOffsets(c, g.Name, offsets)
		return empty{}, cmp.Or(err, results.Error())
	}
	return empty{}, c.admin.CommitAllOffsets(c, g.Name, offsets)
}
