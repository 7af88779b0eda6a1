package await

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"sluice/internal/client/groups"
	"sluice/internal/client/offsets"
	"sluice/internal/client/transactions"
)

// oneGroup is a cluster with one group, whose topic has two records.
type oneGroup struct {
	cluster
	state     string
	committed int64
}

func (o *oneGroup) group(context.Context, string) (*groups.Group, error) {
	g := &groups.Group{ID: "g", Type: groups.Classic, State: o.state}
	g.Partitions = []groups.Partition{{Topic: "t", Stored: true, Committed: o.committed, Lag: groups.Unknown}}
	if o.state != empty {
		g.Members = []groups.Member{{Subscription: []string{"t"}}}
	}
	return g, nil
}

func (o *oneGroup) activeGroups(ctx context.Context) ([]*groups.Group, error) {
	if o.state == empty {
		return nil, nil
	}
	g, err := o.group(ctx, "g")
	return []*groups.Group{g}, err
}

func (*oneGroup) logs(context.Context, []string) map[string]offsets.Topic {
	return map[string]offsets.Topic{"t": {Partitions: map[int32]offsets.Log{0: {Range: offsets.Range{End: 2}}}}}
}

func (*oneGroup) transactions(context.Context) ([]transactions.Listing, error) { return nil, nil }
func (*oneGroup) hasRecords(context.Context, groups.Partition) bool            { return true }

func TestIdle_CountsAGroupThatLeavesWhileStuck(t *testing.T) {
	for name, test := range map[string]struct {
		before int // looks that fail, one per second
		then   oneGroup
		after  int
	}{
		"stuck":                       {11, oneGroup{state: empty}, 19},
		"stuck for long":              {100, oneGroup{state: empty}, 34},
		"closed at once":              {1, oneGroup{state: empty}, 0},
		"commits a part as it closes": {11, oneGroup{state: empty, committed: 1}, 1},
		"commits all as it closes":    {11, oneGroup{state: empty, committed: 2}, 0},
		"killed":                      {11, oneGroup{state: abandoned}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			seen := stalls{}
			failures := func(c cluster, limit int) (n int) {
				for ; n < limit && idle(t.Context(), c, seen) != nil; n++ {
					time.Sleep(time.Second)
				}
				return n
			}
			before := failures(&oneGroup{state: stable}, test.before)
			after := failures(&test.then, 100)
			if before != test.before || after != test.after {
				t.Errorf("%s: %d and then %d looks have failed", name, before, after)
			}
		})
	}
}

func TestGroupFinished_NeedsOnlyTheSubscriptions(t *testing.T) {
	for _, state := range []string{"PreparingRebalance", abandoned} {
		for committed, want := range map[int64]bool{1: false, 2: true} {
			err := groupFinished(t.Context(), &oneGroup{state: state, committed: committed}, "g", "")
			if (err == nil) != want {
				t.Errorf("%s at offset %d: %v", state, committed, err)
			}
		}
	}
}
