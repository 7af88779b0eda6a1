package groups

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"sluice/addon/console/call"
	"sluice/client/groups"
)

// maxDescribedGroups is the most groups that a page has one broker describe, so that it responds within
// BrokerTimeout. Beyond it, only the groups on the page are described.
const maxDescribedGroups = 2_000

type groupsQuery struct {
	call.Paging
	Topic string `query:"topic" json:"-" doc:"Only the groups that read this topic, with their lag in it."`
	call.Shown
}

// ShownTopic makes the route check the ID of a topic.
func (q groupsQuery) ShownTopic() (name, id string) { return q.Topic, q.TopicID }

type GroupList struct {
	call.Paged
	call.Concealed
	Groups      []GroupSummary `json:"groups"`
	Unreachable []int32        `json:"unreachable"`
	Totals      *groupTotals   `json:"totals,omitempty" doc:"Of all groups, if the request has a limit."`
}

type groupTotals struct {
	Groups  int   `json:"groups"`
	Stable  int   `json:"stable"`
	Members int   `json:"members" doc:"-1 if there are too many groups to describe."`
	Lag     int64 `json:"lag,string" doc:"Likewise."`
}

type GroupSummary struct {
	Name      string     `json:"name"`
	Type      string     `json:"type"`
	State     string     `json:"state"`
	Members   int        `json:"members"`
	Lag       int64      `json:"lag,string"`
	Topics    []topicLag `json:"topics"`
	IsQueue   bool       `json:"is_queue,omitempty"`
	RedriveOf string     `json:"redrive_of,omitempty" doc:"The queue whose redrives the group records."`
	More      int        `json:"more,omitempty" doc:"The topics that a page leaves out."`
}

type topicLag struct {
	Topic string `json:"topic"`
	Lag   int64  `json:"lag,string"`
}

func listGroups(c *call.Call, q groupsQuery) (list GroupList, _ error) {
	switch {
	case q.Topic != "":
		list = ReadersOf(c, q.Topic)
	case q.Limit == 0:
		found, unreachable := EveryGroup(c, false)
		list = SummarizeGroups(c, found, unreachable)
	default:
		found, described, unreachable := groupsIfFew(c)
		if !described {
			return describePage(c, q.Paging, found, unreachable), nil
		}
		list = SummarizeGroups(c, found, unreachable)
	}
	if q.Limit > 0 {
		list.Totals = totalOf(list.Groups)
	}
	list.Concealed = c.ConcealedIf(len(list.Groups) == 0)
	list.Groups, list.Paged = groupListing().Cut(q.Paging, list.Groups)
	return list, nil
}

// groupsIfFew is EveryGroup, unless a broker has too many. It then only lists them.
func groupsIfFew(c *call.Call) (found []*groups.Group, described bool, unreachable []int32) {
	byBroker, unreachable := call.Question[[]*groups.Group]{
		Key: c.UserKey("groups if few"),
		Ask: func(ctx context.Context, id int32) ([]*groups.Group, error) {
			listed, err := groups.ListOn(ctx, c.Client, id)
			if err != nil || len(listed.Groups) > maxDescribedGroups {
				return listed.Groups, err
			}
			return listed.Groups, listed.Describe(ctx)
		},
	}.AskAll(c)
	described = true
	for _, listed := range byBroker {
		described = described && len(listed) <= maxDescribedGroups
	}
	return mergeGroups(byBroker), described, unreachable
}

// describePage selects a page by what the coordinators list, and describes the groups on it.
func describePage(c *call.Call, q call.Paging, listed []*groups.Group, unreachable []int32) (list GroupList) {
	for _, g := range listed {
		list.Groups = append(list.Groups, GroupSummary{Name: g.ID, Type: string(g.Type), State: g.State, Members: groups.Unknown, Lag: groups.Unknown})
	}
	list.Totals = totalOf(list.Groups)
	list.Totals.Members, list.Totals.Lag = groups.Unknown, groups.Unknown
	q.Whole = 0 // more rows would be too many to describe
	list.Groups, list.Paged = listedGroupListing().Cut(q, list.Groups)
	names := []string{} // nil would select all
	for _, g := range list.Groups {
		names = append(names, g.Name)
	}
	found, silent := FindGroups(c, names, false)
	described := SummarizeGroups(c, found, silent)
	for _, g := range described.Groups {
		groupListing().Shorten(&g)
		list.Groups[slices.Index(names, g.Name)] = g
	}
	list.Unreachable = call.Union(unreachable, described.Unreachable)
	return list
}

func totalOf(all []GroupSummary) *groupTotals {
	t := &groupTotals{Groups: len(all)}
	for _, g := range all {
		if g.State == "Stable" {
			t.Stable++
		}
		t.Members += g.Members
		t.Lag = groups.AddLag(t.Lag, g.Lag)
	}
	return t
}

// ReadersOf lists the groups that read a topic, with their lag in it.
func ReadersOf(c *call.Call, topic string) GroupList {
	found, unreachable := EveryGroup(c, false)
	found = slices.DeleteFunc(found, func(g *groups.Group) bool { return !slices.Contains(g.Topics(), topic) })
	list := SummarizeGroups(c, found, unreachable)
	var readers []GroupSummary
	for _, g := range list.Groups {
		if at := slices.IndexFunc(g.Topics, func(t topicLag) bool { return t.Topic == topic }); at >= 0 {
			g.Lag = g.Topics[at].Lag
			readers = append(readers, g)
		}
	}
	list.Groups = readers
	return list
}

func SummarizeGroups(c *call.Call, found []*groups.Group, unreachable []int32) GroupList {
	sums := groups.NewLagSums(logsOf(c, found...))
	list := GroupList{Unreachable: unreachable}
	for _, g := range found {
		topics, lag := sums.Of(g)
		s := GroupSummary{Name: g.ID, Type: string(g.Type), State: g.State, Members: len(g.Members), Lag: lag, RedriveOf: g.RedrivenQueue()}
		s.IsQueue = c.IsQueue(g.ID)
		for _, t := range topics {
			if s.RedriveOf != "" { // its offsets also pass over markers and finished letters, so only the queue can count
				s.Lag, t.Lag = groups.Unknown, groups.Unknown
			}
			s.Topics = append(s.Topics, topicLag(t))
		}
		list.Groups = append(list.Groups, s)
	}
	return list
}

type lagsQuery struct {
	Topics []string `query:"topic" json:"-" doc:"By default all, if groups read at most 5,000."`
}

// maxLags returns the largest lag of any group in each topic. It returns none if there are too many
// groups to describe.
func maxLags(c *call.Call, q lagsQuery) ([]topicLag, error) {
	found, described, unreachable := groupsIfFew(c)
	if !described {
		return nil, nil
	}
	largest := map[string]topicLag{}
	for _, g := range SummarizeGroups(c, found, unreachable).Groups {
		for _, t := range g.Topics {
			if known, has := largest[t.Topic]; !has || t.Lag > known.Lag {
				largest[t.Topic] = t
			}
		}
	}
	if len(q.Topics) > 0 {
		maps.DeleteFunc(largest, func(topic string, _ topicLag) bool { return !slices.Contains(q.Topics, topic) })
	}
	if len(largest) > call.MaxWhole {
		return nil, nil
	}
	return slices.SortedFunc(maps.Values(largest), func(a, b topicLag) int { return cmp.Compare(a.Topic, b.Topic) }), nil
}

func groupListing() call.Listing[GroupSummary] {
	return call.Listing[GroupSummary]{
		Columns: append(listedGroupListing().Columns,
			call.TextColumn("Topics", func(g GroupSummary) string {
				return call.JoinTexts(g.Topics, func(t topicLag) string { return t.Topic })
			}),
			call.NumberColumn("Members", func(g GroupSummary) int { return g.Members }),
			call.NumberColumn("Lag", func(g GroupSummary) int64 { return g.Lag })),
		Nested:  func(g GroupSummary) int { return len(g.Topics) },
		Shorten: func(g *GroupSummary) { g.Topics, g.More = call.FirstNested(g.Topics) },
	}
}

// listedGroupListing has what ListGroups says about a group.
func listedGroupListing() call.Listing[GroupSummary] {
	return call.Listing[GroupSummary]{Columns: []call.ListColumn[GroupSummary]{
		call.TextColumn("Name", func(g GroupSummary) string { return g.Name }),
		call.TextColumn("State", func(g GroupSummary) string { return g.State }),
		call.TextColumn("Type", func(g GroupSummary) string { return g.Type }),
	}}
}
