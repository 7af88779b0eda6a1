package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/client/groups"
	"sluice/client/offsets"
	"sluice/protocol/topicpartition"
)

type groupName struct {
	Group string `query:"group" json:"-"`
}

type group struct {
	paged
	Name        string        `json:"name"`
	Type        string        `json:"type" doc:"classic, consumer, share or streams."`
	State       string        `json:"state"`
	Assignor    string        `json:"assignor"`
	Coordinator int32         `json:"coordinator"`
	Lag         int64         `json:"lag,string" doc:"-1 if no partition's lag is known."`
	Members     []member      `json:"members"`
	Offsets     []groupOffset `json:"offsets"`
	Sizes       *groupSizes   `json:"sizes,omitempty" doc:"If the request has a limit."`
	RedriveOf   string        `json:"redrive_of,omitempty" doc:"The existing queue whose redrives the group records."`
}

type member struct {
	ID         string           `json:"id"`
	ClientID   string           `json:"client_id"`
	Host       string           `json:"host"`
	Assignment []topicPartition `json:"assignment"`
	More       int              `json:"more,omitempty" doc:"The partitions that a page leaves out."`
}

// topicPartition is a type of the console's own, because the OpenAPI document publishes its name.
type topicPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
}

func (a topicPartition) compare(b topicPartition) int {
	return topicpartition.Name(a).Compare(topicpartition.Name(b))
}

func sortedPartitions(set kadm.TopicsSet) []topicPartition {
	sorted := []topicPartition{}
	set.Each(func(topic string, p int32) { sorted = append(sorted, topicPartition{topic, p}) })
	slices.SortFunc(sorted, topicPartition.compare)
	return sorted
}

// groupOffset is a group's position in a partition. -1 stands for an unknown value.
type groupOffset struct {
	topicPartition
	Committed  int64  `json:"committed,string" doc:"For a share group, the start offset."`
	End        int64  `json:"end,string"`
	Lag        int64  `json:"lag,string"`
	AgeMs      int64  `json:"age_ms" doc:"Of the next unread record."`
	AssignedTo string `json:"assigned_to,omitempty" doc:"The members' client IDs, if the request has a limit."`

	next int64 // the offset of that record, if Lag is positive
}

func newGroup(g *groups.Group) group {
	shown := group{
		Name: g.ID, Type: string(g.Type), State: g.State, Assignor: g.Assignor, Coordinator: g.Coordinator.NodeID, Lag: g.Lag(),
	}
	for _, m := range g.Members {
		shown.Members = append(shown.Members, member{ID: m.ID, ClientID: m.ClientID, Host: m.Host, Assignment: sortedPartitions(m.Assignment)})
	}
	slices.SortFunc(shown.Members, func(a, b member) int { return cmp.Or(cmp.Compare(a.ClientID, b.ClientID), cmp.Compare(a.ID, b.ID)) })
	for _, p := range g.Partitions {
		shown.Offsets = append(shown.Offsets, groupOffset{
			topicPartition: topicPartition{p.Topic, p.Partition},
			Committed:      p.Committed, End: p.End, Lag: p.Lag, AgeMs: -1, next: p.Next(),
		})
	}
	return shown
}

// groups describes the named groups or, if names is nil, all. They are sorted by name and have no
// lag. A coordinator responds only once its writes are committed, so one slow follower can delay
// every broker; a page that can do without groups passes optional.
func (c *call) groups(names []string, optional bool) (found []*groups.Group, unreachable []int32) {
	byBroker, unreachable := question[[]*groups.Group]{
		key: c.userKey("groups", names), optional: optional,
		ask: func(ctx context.Context, id int32) ([]*groups.Group, error) {
			return groups.DescribeOn(ctx, c.client, id, func(name string) bool { return names == nil || slices.Contains(names, name) })
		},
	}.askAll(c)
	return mergeGroups(byBroker), unreachable
}

// mergeGroups returns copies, sorted by name.
func mergeGroups(byBroker map[int32][]*groups.Group) (found []*groups.Group) {
	for _, described := range byBroker {
		for _, g := range described {
			own := *g // setting the lag changes the partitions
			own.Partitions = slices.Clone(g.Partitions)
			found = append(found, &own)
		}
	}
	slices.SortFunc(found, func(a, b *groups.Group) int { return cmp.Compare(a.ID, b.ID) })
	// Two brokers may list a group while its coordinator moves.
	return slices.CompactFunc(found, func(a, b *groups.Group) bool { return a.ID == b.ID })
}

func (c *call) everyGroup(optional bool) (found []*groups.Group, unreachable []int32) {
	return c.groups(nil, optional)
}

// findGroup describes a group without lag.
func (c *call) findGroup(name string) (*groups.Group, error) {
	found, unreachable := c.groups([]string{name}, false)
	if len(found) == 0 && len(unreachable) > 0 && !c.patient { // its coordinator may be the slow broker
		c.patient = true
		found, unreachable = c.groups([]string{name}, false)
		c.patient = false
	}
	switch {
	case len(found) > 0:
		return found[0], found[0].Err
	case len(unreachable) > 0:
		return nil, fmt.Errorf("the group was not found, but broker %d did not list its groups", unreachable[0])
	}
	return nil, explainf(kerr.GroupIDNotFound, "Group %q does not exist.", name)
}

// logsOf takes the logs of the groups' topics from the brokers' reports, which cover partitions without a
// leader too.
func (c *call) logsOf(found ...*groups.Group) map[string]offsets.Topic {
	topics := c.describableTopics(found)
	all, _ := c.reports(reportQuery{Topics: topics})
	return all.logs(topics)
}

// describableTopics returns those of the groups' topics that the user may describe. Reports ignore
// ACLs, and a member can name any topic, so only these may be looked up in them.
func (c *call) describableTopics(found []*groups.Group) []string {
	allowed := map[string]bool{} // false while in doubt
	for _, g := range found {
		for _, topic := range g.Topics() {
			allowed[topic] = false
		}
	}
	for _, g := range found {
		for _, p := range g.Partitions {
			if p.Stored && p.Err == nil { // the coordinator has checked
				allowed[p.Topic] = true
			}
		}
	}
	if slices.Contains(slices.Collect(maps.Values(allowed)), false) {
		// Asking for all topics keeps denials out of the audit log. After a failure, the lag of the
		// doubtful topics stays unknown.
		visible, _ := c.metadata()
		for _, t := range visible {
			if _, wanted := allowed[textOf(t.Topic)]; wanted && t.ErrorCode == 0 {
				allowed[textOf(t.Topic)] = true
			}
		}
	}
	maps.DeleteFunc(allowed, func(_ string, ok bool) bool { return !ok })
	return slices.Sorted(maps.Keys(allowed))
}

type groupQuery struct {
	groupName
	paging
	Members bool `query:"members" json:"-" doc:"With a limit, the response lists the members instead of the offsets."`
}

// groupSizes stands for the lists of a group that a page leaves out.
type groupSizes struct {
	Members int      `json:"members"`
	Topics  []string `json:"topics" doc:"The first 5,000 in which the group has offsets."`
}

func (c *call) describeGroup(q groupQuery) (group, error) {
	g, err := c.findGroup(q.Group)
	if err != nil {
		return group{}, err
	}
	g.SetLag(c.logsOf(g))
	shown := newGroup(g)
	if c.queues().CheckNotRedrive(c, g.ID) != nil {
		shown.RedriveOf = g.RedrivenQueue()
	}
	c.setAges(shown.Offsets)
	if q.Limit > 0 {
		shown.keepPage(q)
	}
	return shown, nil
}

func (g *group) keepPage(q groupQuery) {
	g.Sizes = &groupSizes{Members: len(g.Members)}
	for i, o := range g.Offsets {
		if (i == 0 || g.Offsets[i-1].Topic != o.Topic) && len(g.Sizes.Topics) < maxWhole {
			g.Sizes.Topics = append(g.Sizes.Topics, o.Topic)
		}
	}
	if q.Members {
		g.Offsets = nil
		g.Members, g.paged = memberListing().cut(q.paging, g.Members)
		return
	}
	owners := map[topicPartition][]string{}
	for _, m := range g.Members {
		for _, p := range m.Assignment {
			owners[p] = append(owners[p], m.ClientID)
		}
	}
	for i, o := range g.Offsets {
		clients, _ := firstNested(owners[o.topicPartition])
		g.Offsets[i].AssignedTo = strings.Join(clients, ", ")
	}
	g.Members = nil
	g.Offsets, g.paged = offsetListing().cut(q.paging, g.Offsets)
}

func (c *call) deleteGroup(q groupName) (queueEffect, error) {
	deleted, err := c.queues().DeleteNamedGroups(c, q.Group)
	if err != nil || len(deleted) == 0 {
		return queueEffect{}, cmp.Or(err, errors.New("the DeleteGroups response lacks the group"))
	}
	return queueEffect{deleted[0].Warning}, deleted[0].Err
}

func (c *call) previewDeleteGroup(q groupName) (queueEffect, error) {
	return queueEffect{c.queues().PreviewDeleteGroups(c, []string{q.Group})[q.Group]}, nil
}
