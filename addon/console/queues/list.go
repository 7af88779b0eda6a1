package queues

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"sluice/addon/console/call"
	"sluice/client/queue"
)

// maxDescribedQueues is to queues what maxDescribedGroups is to groups.
const maxDescribedQueues = 500

type queueList struct {
	call.Paged
	call.Concealed
	Queues      []queueStatus `json:"queues"`
	Unreachable []int32       `json:"unreachable"`
}

// allQueues is ListQueues for a caller that needs all of them or an error.
func allQueues(c *call.Call, _ call.Empty) (statuses []queueStatus, err error) {
	described, err := c.Queues().List(c)
	for _, d := range described {
		statuses = append(statuses, newQueueStatus(d))
	}
	return statuses, err
}

func ListQueues(c *call.Call, q call.Paging) (list queueList, _ error) {
	all, found, unreachable := findQueues(c, q.Limit > 0, nil)
	list.Unreachable = unreachable
	list.Concealed = c.ConcealedIf(len(all) == 0)
	if len(all) == 0 && found.denied {
		list.Concealed = c.Denied()
	}
	if !found.namesOnly {
		list.Queues, list.Paged = queueListing().Cut(q, all)
		return list, nil
	}
	q.Whole = 0 // more rows would be too many to describe
	all, list.Paged = listedQueueListing().Cut(q, all)
	names := []string{} // nil would select all
	for _, s := range all {
		names = append(names, s.Name)
	}
	// The page loses the share groups that are not queues, and those of a broker that does not respond.
	list.Queues, _, unreachable = findQueues(c, false, names)
	for i := range list.Queues {
		queueListing().Shorten(&list.Queues[i])
	}
	slices.SortFunc(list.Queues, func(a, b queueStatus) int { return slices.Index(names, a.Name) - slices.Index(names, b.Name) })
	list.Unreachable = call.Union(list.Unreachable, unreachable)
	return list, nil
}

// brokerQueues is a broker's part of a list.
type brokerQueues struct {
	queues []queue.Description
	gaps
}

// gaps says what a list lacks.
type gaps struct {
	namesOnly bool
	denied    bool // the user may see the group of a queue, but not its configs
}

// findQueues describes the named queues or, if names is nil, all. They are sorted by name. With ifFew, it
// only names the share groups of a broker that has too many.
func findQueues(c *call.Call, ifFew bool, names []string) (all []queueStatus, found gaps, unreachable []int32) {
	byBroker, unreachable := call.Question[brokerQueues]{
		Key: c.UserKey("queues", ifFew, names),
		Ask: func(ctx context.Context, broker int32) (b brokerQueues, _ error) {
			listed, err := c.Queues().NamesOn(ctx, broker)
			if err != nil {
				return b, err
			}
			listed = slices.DeleteFunc(listed, func(name string) bool { return names != nil && !slices.Contains(names, name) })
			b.namesOnly = ifFew && len(listed) > maxDescribedQueues
			if !b.namesOnly {
				b.queues, err = c.Queues().DescribeAll(ctx, listed)
				b.denied = len(b.queues) == 0 && slices.ContainsFunc(listed, c.IsQueue)
				return b, err
			}
			for _, name := range listed {
				b.queues = append(b.queues, queue.Description{Name: name})
			}
			return b, nil
		},
	}.AskAll(c)
	for _, b := range byBroker {
		found = gaps{found.namesOnly || b.namesOnly, found.denied || b.denied}
		for _, d := range b.queues {
			all = append(all, newQueueStatus(d))
		}
	}
	slices.SortFunc(all, func(a, b queueStatus) int { return cmp.Compare(a.Name, b.Name) })
	// Two brokers may list a queue while its coordinator moves.
	return slices.CompactFunc(all, func(a, b queueStatus) bool { return a.Name == b.Name }), found, unreachable
}

func queueListing() call.Listing[queueStatus] {
	return call.Listing[queueStatus]{
		Columns: append(listedQueueListing().Columns,
			call.TextColumn("Topics", func(q queueStatus) string { return strings.Join(q.Topics, " ") }),
			call.NumberColumn("Consumers", func(q queueStatus) int { return q.Consumers }),
			call.NumberColumn("Ready", func(q queueStatus) int64 { return q.Ready }),
			call.NumberColumn("In flight", func(q queueStatus) int64 { return q.InFlight }),
			call.NumberColumn("Delayed", func(q queueStatus) int64 { return q.Delayed }),
			call.NumberColumn("Dead", func(q queueStatus) int64 { return q.Dead }),
			call.NumberColumn("Oldest", func(q queueStatus) int64 { return q.OldestAgeMs })),
		Nested:  func(q queueStatus) int { return len(q.Problems) },
		Shorten: func(q *queueStatus) { q.Problems, _ = call.FirstNested(q.Problems) }, // the queue's own page has all
	}
}

func listedQueueListing() call.Listing[queueStatus] {
	return call.Listing[queueStatus]{Columns: []call.ListColumn[queueStatus]{call.TextColumn("Name", func(q queueStatus) string { return q.Name })}}
}
