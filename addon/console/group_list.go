package console

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"sluice/client/groups"
)

// maxDescribedGroups is the most groups that a page has one broker describe, so that it responds within
// brokerTimeout. Beyond it, only the groups on the page are described.
const maxDescribedGroups = 2_000

type groupsQuery struct {
	paging
	Topic string `query:"topic" json:"-" doc:"Only the groups that read this topic, with their lag in it."`
}

type groupList struct {
	paged
	concealed
	Groups      []groupSummary `json:"groups"`
	Unreachable []int32        `json:"unreachable"`
	Totals      *groupTotals   `json:"totals,omitempty" doc:"Of all groups, if the request has a limit."`
}

type groupTotals struct {
	Groups  int   `json:"groups"`
	Stable  int   `json:"stable"`
	Members int   `json:"members" doc:"-1 if there are too many groups to describe."`
	Lag     int64 `json:"lag,string" doc:"Likewise."`
}

type groupSummary struct {
	Name      string     `json:"name"`
	Type      string     `json:"type"`
	State     string     `json:"state"`
	Members   int        `json:"members"`
	Lag       int64      `json:"lag,string"`
	Topics    []topicLag `json:"topics"`
	RedriveOf string     `json:"redrive_of,omitempty" doc:"The queue whose redrives the group records."`
	More      int        `json:"more,omitempty" doc:"The topics that a page leaves out."`
}

type topicLag struct {
	Topic string `json:"topic"`
	Lag   int64  `json:"lag,string"`
}

func (c *call) listGroups(q groupsQuery) (list groupList, _ error) {
	switch {
	case q.Topic != "":
		list = c.readersOf(q.Topic)
	case q.Limit == 0:
		list = c.summarizeGroups(c.everyGroup(false))
	default:
		found, described, unreachable := c.groupsIfFew()
		if !described {
			return c.describePage(q.paging, found, unreachable), nil
		}
		list = c.summarizeGroups(found, unreachable)
	}
	if q.Limit > 0 {
		list.Totals = totalOf(list.Groups)
	}
	list.concealed = c.concealedIf(len(list.Groups) == 0)
	list.Groups, list.paged = groupListing().cut(q.paging, list.Groups)
	return list, nil
}

// groupsIfFew is everyGroup, unless a broker has too many. It then only lists them.
func (c *call) groupsIfFew() (found []*groups.Group, described bool, unreachable []int32) {
	byBroker, unreachable := question[[]*groups.Group]{
		key: c.userKey("groups if few"),
		ask: func(ctx context.Context, id int32) ([]*groups.Group, error) {
			listed, err := groups.ListOn(ctx, c.client, id)
			if err != nil || len(listed.Groups) > maxDescribedGroups {
				return listed.Groups, err
			}
			return listed.Groups, listed.Describe(ctx)
		},
	}.askAll(c)
	described = true
	for _, listed := range byBroker {
		described = described && len(listed) <= maxDescribedGroups
	}
	return mergeGroups(byBroker), described, unreachable
}

// describePage selects a page by what the coordinators list, and describes the groups on it.
func (c *call) describePage(q paging, listed []*groups.Group, unreachable []int32) (list groupList) {
	for _, g := range listed {
		list.Groups = append(list.Groups, groupSummary{Name: g.ID, Type: string(g.Type), State: g.State, Members: groups.Unknown, Lag: groups.Unknown})
	}
	list.Totals = totalOf(list.Groups)
	list.Totals.Members, list.Totals.Lag = groups.Unknown, groups.Unknown
	q.Whole = 0 // more rows would be too many to describe
	list.Groups, list.paged = listedGroupListing().cut(q, list.Groups)
	names := []string{} // nil would select all
	for _, g := range list.Groups {
		names = append(names, g.Name)
	}
	described := c.summarizeGroups(c.groups(names, false))
	for _, g := range described.Groups {
		groupListing().shorten(&g)
		list.Groups[slices.Index(names, g.Name)] = g
	}
	list.Unreachable = union(unreachable, described.Unreachable)
	return list
}

func union(a, b []int32) []int32 {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

func totalOf(all []groupSummary) *groupTotals {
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

// readersOf lists the groups that read a topic, with their lag in it.
func (c *call) readersOf(topic string) groupList {
	found, unreachable := c.everyGroup(false)
	found = slices.DeleteFunc(found, func(g *groups.Group) bool { return !slices.Contains(g.Topics(), topic) })
	list := c.summarizeGroups(found, unreachable)
	var readers []groupSummary
	for _, g := range list.Groups {
		if at := slices.IndexFunc(g.Topics, func(t topicLag) bool { return t.Topic == topic }); at >= 0 {
			g.Lag = g.Topics[at].Lag
			readers = append(readers, g)
		}
	}
	list.Groups = readers
	return list
}

func (c *call) summarizeGroups(found []*groups.Group, unreachable []int32) groupList {
	sums := groups.NewLagSums(c.logsOf(found...))
	list := groupList{Unreachable: unreachable}
	for _, g := range found {
		topics, lag := sums.Of(g)
		s := groupSummary{Name: g.ID, Type: string(g.Type), State: g.State, Members: len(g.Members), Lag: lag, RedriveOf: g.RedrivenQueue()}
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
func (c *call) maxLags(q lagsQuery) ([]topicLag, error) {
	found, described, unreachable := c.groupsIfFew()
	if !described {
		return nil, nil
	}
	largest := map[string]topicLag{}
	for _, g := range c.summarizeGroups(found, unreachable).Groups {
		for _, t := range g.Topics {
			if known, has := largest[t.Topic]; !has || t.Lag > known.Lag {
				largest[t.Topic] = t
			}
		}
	}
	if len(q.Topics) > 0 {
		maps.DeleteFunc(largest, func(topic string, _ topicLag) bool { return !slices.Contains(q.Topics, topic) })
	}
	if len(largest) > maxWhole {
		return nil, nil
	}
	return slices.SortedFunc(maps.Values(largest), func(a, b topicLag) int { return cmp.Compare(a.Topic, b.Topic) }), nil
}
