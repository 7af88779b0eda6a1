package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/addon/console/call"
	"sluice/addon/console/queues"
	"sluice/addon/console/report"
	"sluice/client/groups"
	"sluice/client/offsets"
)

type groupName struct {
	Group string `query:"group" json:"-"`
}

type Group struct {
	call.Paged
	Name        string        `json:"name"`
	Identity    string        `json:"identity,omitempty" doc:"It changes with the committed offsets, which are all that a deletion destroys."`
	Type        string        `json:"type" doc:"classic, consumer, share or streams."`
	State       string        `json:"state"`
	Assignor    string        `json:"assignor"`
	Coordinator int32         `json:"coordinator"`
	Lag         int64         `json:"lag,string" doc:"-1 if no partition's lag is known."`
	Members     []member      `json:"members"`
	Offsets     []groupOffset `json:"offsets"`
	Sizes       *groupSizes   `json:"sizes,omitempty" doc:"If the request has a limit."`
	IsQueue     bool          `json:"is_queue,omitempty"`
	RedriveOf   string        `json:"redrive_of,omitempty" doc:"The existing queue whose redrives the group records."`
}

type member struct {
	ID         string                `json:"id"`
	ClientID   string                `json:"client_id"`
	Host       string                `json:"host"`
	Assignment []call.TopicPartition `json:"assignment"`
	More       int                   `json:"more,omitempty" doc:"The partitions that a page leaves out."`
}

func SortedPartitions(set kadm.TopicsSet) []call.TopicPartition {
	sorted := []call.TopicPartition{}
	set.Each(func(topic string, p int32) { sorted = append(sorted, call.TopicPartition{Topic: topic, Partition: p}) })
	slices.SortFunc(sorted, call.TopicPartition.Compare)
	return sorted
}

// groupOffset is a group's position in a partition. -1 stands for an unknown value.
type groupOffset struct {
	call.TopicPartition
	Committed  int64  `json:"committed,string" doc:"For a share group, the start offset."`
	End        int64  `json:"end,string"`
	Lag        int64  `json:"lag,string"`
	AgeMs      int64  `json:"age_ms" doc:"Of the next unread record."`
	AssignedTo string `json:"assigned_to,omitempty" doc:"The members' client IDs, if the request has a limit."`

	next int64 // the offset of that record, if Lag is positive
}

func NewGroup(g *groups.Group) Group {
	shown := Group{
		Name: g.ID, Type: string(g.Type), State: g.State, Assignor: g.Assignor, Coordinator: g.Coordinator.NodeID, Lag: g.Lag(),
	}
	for _, m := range g.Members {
		shown.Members = append(shown.Members, member{ID: m.ID, ClientID: m.ClientID, Host: m.Host, Assignment: SortedPartitions(m.Assignment)})
	}
	slices.SortFunc(shown.Members, func(a, b member) int { return cmp.Or(cmp.Compare(a.ClientID, b.ClientID), cmp.Compare(a.ID, b.ID)) })
	for _, p := range g.Partitions {
		shown.Offsets = append(shown.Offsets, groupOffset{
			Topic: p.Topic, Partition: p.Partition,
			Committed: p.Committed, End: p.End, Lag: p.Lag, AgeMs: -1, next: p.Next(),
		})
	}
	return shown
}

// FindGroups describes the named groups or, if names is nil, all. They are sorted by name and have no
// lag. A coordinator responds only once its writes are committed, so one slow follower can delay
// every broker; a page that can do without groups passes optional.
func FindGroups(c *call.Call, names []string, optional bool) (found []*groups.Group, unreachable []int32) {
	byBroker, unreachable := call.Question[[]*groups.Group]{
		Key: c.UserKey("groups", names), Optional: optional,
		Ask: func(ctx context.Context, id int32) ([]*groups.Group, error) {
			return groups.DescribeOn(ctx, c.Client, id, func(name string) bool { return names == nil || slices.Contains(names, name) })
		},
	}.AskAll(c)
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

func EveryGroup(c *call.Call, optional bool) (found []*groups.Group, unreachable []int32) {
	return FindGroups(c, nil, optional)
}

// FindGroup describes a group without lag.
func FindGroup(c *call.Call, name string) (*groups.Group, error) {
	found, unreachable := FindGroups(c, []string{name}, false)
	if len(found) == 0 && len(unreachable) > 0 && !c.Patient { // its coordinator may be the slow broker
		c.Patient = true
		found, unreachable = FindGroups(c, []string{name}, false)
		c.Patient = false
	}
	switch {
	case len(found) > 0:
		return found[0], found[0].Err
	case len(unreachable) > 0:
		return nil, fmt.Errorf("the group was not found, but broker %d did not list its groups", unreachable[0])
	}
	return nil, call.Explainf(kerr.GroupIDNotFound, "Group %q does not exist.", name)
}

// logsOf takes the logs of the groups' topics from the brokers' reports, which cover partitions without a
// leader too.
func logsOf(c *call.Call, found ...*groups.Group) map[string]offsets.Topic {
	topics := DescribableTopics(c, found)
	all, _ := report.Collect(c, report.ReportQuery{Topics: topics})
	return all.Logs(topics)
}

// DescribableTopics returns those of the groups' topics that the user may describe. Reports ignore
// ACLs, and a member can name any topic, so only these may be looked up in them.
func DescribableTopics(c *call.Call, found []*groups.Group) []string {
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
		visible, _ := c.Metadata()
		for _, t := range visible {
			if _, wanted := allowed[call.TextOf(t.Topic)]; wanted && t.ErrorCode == 0 {
				allowed[call.TextOf(t.Topic)] = true
			}
		}
	}
	maps.DeleteFunc(allowed, func(_ string, ok bool) bool { return !ok })
	return slices.Sorted(maps.Keys(allowed))
}

type groupQuery struct {
	groupName
	call.Paging
	Members bool `query:"members" json:"-" doc:"With a limit, the response lists the members instead of the offsets."`
}

// groupSizes stands for the lists of a group that a page leaves out.
type groupSizes struct {
	Members int      `json:"members"`
	Topics  []string `json:"topics" doc:"The first 5,000 in which the group has offsets."`
}

func describeGroup(c *call.Call, q groupQuery) (Group, error) {
	g, err := FindGroup(c, q.Group)
	if err != nil {
		return Group{}, err
	}
	identity := identityOf(g)
	g.SetLag(logsOf(c, g))
	shown := NewGroup(g)
	shown.Identity = identity
	shown.IsQueue = c.IsQueue(g.ID)
	if c.Queues().CheckNotRedrive(c, g.ID) != nil {
		shown.RedriveOf = g.RedrivenQueue()
	}
	setAges(c, shown.Offsets)
	if q.Limit > 0 {
		shown.keepPage(q)
	}
	return shown, nil
}

func (g *Group) keepPage(q groupQuery) {
	g.Sizes = &groupSizes{Members: len(g.Members)}
	for i, o := range g.Offsets {
		if (i == 0 || g.Offsets[i-1].Topic != o.Topic) && len(g.Sizes.Topics) < call.MaxWhole {
			g.Sizes.Topics = append(g.Sizes.Topics, o.Topic)
		}
	}
	if q.Members {
		g.Offsets = nil
		g.Members, g.Paged = memberListing().Cut(q.Paging, g.Members)
		return
	}
	owners := map[call.TopicPartition][]string{}
	for _, m := range g.Members {
		for _, p := range m.Assignment {
			owners[p] = append(owners[p], m.ClientID)
		}
	}
	for i, o := range g.Offsets {
		clients, _ := call.FirstNested(owners[o.TopicPartition])
		g.Offsets[i].AssignedTo = strings.Join(clients, ", ")
	}
	g.Members = nil
	g.Offsets, g.Paged = offsetListing().Cut(q.Paging, g.Offsets)
}

// identityOf takes a group without lag.
func identityOf(g *groups.Group) string {
	committed := map[call.TopicPartition]int64{} // it prints in order
	for _, p := range g.Partitions {
		if p.Committed >= 0 {
			committed[call.TopicPartition{Topic: p.Topic, Partition: p.Partition}] = p.Committed
		}
	}
	return call.IdentityOf(g.Type, committed)
}

type groupDeletion struct {
	groupName
	call.Identified
}

// RequireIdentity is called before the request's handler.
func (q groupDeletion) RequireIdentity(c *call.Call) error {
	return q.Require("group "+q.Group, func() (string, error) {
		c.Patient = true
		g, err := FindGroup(c, q.Group)
		if err != nil {
			return "", err
		}
		return identityOf(g), nil
	})
}

func deleteGroup(c *call.Call, q groupDeletion) (queues.QueueEffect, error) {
	deleted, err := c.Queues().DeleteNamedGroups(c, q.Group)
	if err != nil || len(deleted) == 0 {
		return queues.QueueEffect{}, cmp.Or(err, errors.New("the DeleteGroups response lacks the group"))
	}
	return queues.QueueEffect{Warning: deleted[0].Warning}, deleted[0].Err
}

func previewDeleteGroup(c *call.Call, q groupName) (queues.QueueEffect, error) {
	return queues.QueueEffect{Warning: c.Queues().PreviewDeleteGroups(c, []string{q.Group})[q.Group]}, nil
}

func memberListing() call.Listing[member] {
	return call.Listing[member]{
		Columns: []call.ListColumn[member]{
			call.TextColumn("Client ID", func(m member) string { return m.ClientID }),
			call.TextColumn("Host", func(m member) string { return m.Host }),
			call.TextColumn("Member ID", func(m member) string { return m.ID }),
			call.TextColumn("Assignment", func(m member) string { return call.JoinTexts(m.Assignment, call.TopicPartition.Text) }),
		},
		Nested:  func(m member) int { return len(m.Assignment) },
		Shorten: func(m *member) { m.Assignment, m.More = call.FirstNested(m.Assignment) },
	}
}

func offsetListing() call.Listing[groupOffset] {
	return call.Listing[groupOffset]{Columns: []call.ListColumn[groupOffset]{
		call.TextColumn("Topic", func(o groupOffset) string { return o.Topic }),
		call.TextColumn("Partition", func(o groupOffset) string { return strconv.Itoa(int(o.Partition)) }),
		call.TextColumn("Assigned to", func(o groupOffset) string { return o.AssignedTo }),
		call.NumberColumn("High watermark", func(o groupOffset) int64 { return o.End }),
		call.NumberColumn("Lag", func(o groupOffset) int64 { return o.Lag }),
		call.NumberColumn("Behind by", func(o groupOffset) int64 { return o.AgeMs }),
	}}
}
