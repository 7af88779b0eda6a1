package await

import (
	"context"
	"testing"

	"sluice/client/groups"
	"sluice/client/offsets"
	"sluice/client/transactions"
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

func TestIdle_WarnsUnlessTheConsumersHaveFinished(t *testing.T) {
	for name, test := range map[string]struct {
		before   string // the state at the first look
		then     oneGroup
		warnings int
	}{
		"closed":                 {stable, oneGroup{state: empty}, 1},
		"killed":                 {stable, oneGroup{state: abandoned}, 1},
		"commits as it closes":   {stable, oneGroup{state: empty, committed: 2}, 0},
		"finishes":               {stable, oneGroup{state: stable, committed: 2}, 0},
		"killed before the wait": {abandoned, oneGroup{state: abandoned}, 1},
		"never joined":           {empty, oneGroup{state: empty}, 1},
	} {
		c := oneGroup{state: test.before}
		ctx := Watch(t.Context(), func(error) { c = test.then })
		var warnings []error
		err := untilIdle(ctx, &c, func(warning error) { warnings = append(warnings, warning) })
		if err != nil || len(warnings) != test.warnings {
			t.Errorf("%s: got %v, with the warnings %v", name, err, warnings)
		}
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

func TestAwaitedGroups_NeedsALiveReader(t *testing.T) {
	for _, test := range []struct {
		state, topic string
		found        bool
	}{{stable, "", true}, {stable, "t", true}, {stable, "other", false}, {empty, "", false}, {abandoned, "", false}} {
		if _, err := awaitedGroups(t.Context(), &oneGroup{state: test.state}, "", test.topic); (err == nil) != test.found {
			t.Errorf("%+v: got %v", test, err)
		}
	}
}
