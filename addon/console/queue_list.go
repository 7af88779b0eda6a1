package console

import (
	"cmp"
	"context"
	"slices"

	"sluice/addon/queue"
)

// maxDescribedQueues is to queues what maxDescribedGroups is to groups.
const maxDescribedQueues = 500

type queueList struct {
	paged
	concealed
	Queues      []queueStatus `json:"queues"`
	Unreachable []int32       `json:"unreachable"`
}

// allQueues is listQueues for a caller that needs all of them or an error.
func (c *call) allQueues(empty) (statuses []queueStatus, err error) {
	described, err := c.queues().List(c)
	for _, d := range described {
		statuses = append(statuses, newQueueStatus(d))
	}
	return statuses, err
}

func (c *call) listQueues(q paging) (list queueList, _ error) {
	all, described, unreachable := c.findQueues(q.Limit > 0, nil)
	list.Unreachable = unreachable
	list.concealed = c.concealedIf(len(all) == 0)
	if described {
		list.Queues, list.paged = queueListing().cut(q, all)
		return list, nil
	}
	q.Whole = 0 // more rows would be too many to describe
	all, list.paged = listedQueueListing().cut(q, all)
	names := []string{} // nil would select all
	for _, s := range all {
		names = append(names, s.Name)
	}
	// The page loses the share groups that are not queues, and those of a broker that does not respond.
	list.Queues, _, unreachable = c.findQueues(false, names)
	for i := range list.Queues {
		queueListing().shorten(&list.Queues[i])
	}
	slices.SortFunc(list.Queues, func(a, b queueStatus) int { return slices.Index(names, a.Name) - slices.Index(names, b.Name) })
	list.Unreachable = union(list.Unreachable, unreachable)
	return list, nil
}

// brokerQueues is a broker's part of a list.
type brokerQueues struct {
	queues    []queue.Description
	namesOnly bool
}

// findQueues describes the named queues or, if names is nil, all. They are sorted by name. With ifFew, it
// only names the share groups of a broker that has too many.
func (c *call) findQueues(ifFew bool, names []string) (all []queueStatus, described bool, unreachable []int32) {
	byBroker, unreachable := question[brokerQueues]{
		key: c.userKey("queues", ifFew, names),
		ask: func(ctx context.Context, broker int32) (b brokerQueues, _ error) {
			listed, err := c.queues().NamesOn(ctx, broker)
			if err != nil {
				return b, err
			}
			listed = slices.DeleteFunc(listed, func(name string) bool { return names != nil && !slices.Contains(names, name) })
			b.namesOnly = ifFew && len(listed) > maxDescribedQueues
			if !b.namesOnly {
				b.queues, err = c.queues().DescribeAll(ctx, listed)
				return b, err
			}
			for _, name := range listed {
				b.queues = append(b.queues, queue.Description{Name: name})
			}
			return b, nil
		},
	}.askAll(c)
	described = true
	for _, b := range byBroker {
		described = described && !b.namesOnly
		for _, d := range b.queues {
			all = append(all, newQueueStatus(d))
		}
	}
	slices.SortFunc(all, func(a, b queueStatus) int { return cmp.Compare(a.Name, b.Name) })
	// Two brokers may list a queue while its coordinator moves.
	return slices.CompactFunc(all, func(a, b queueStatus) bool { return a.Name == b.Name }), described, unreachable
}
