package groups

import (
	"strings"
	"testing"
	"time"

	"sluice/protocol/topicpartition"
)

func TestDiagnose(t *testing.T) {
	member := Member{ClientID: "app"}
	place := topicpartition.Of("t", 0)
	at := func(committed, end int64) Partition {
		return Partition{Topic: "t", Committed: committed, End: end, Lag: end - max(0, committed), Owner: &member}
	}
	minuteAgo := func(p Partition) Evidence {
		return Evidence{Earlier: map[topicpartition.Name]Partition{place: p}, Period: time.Minute}
	}
	holding := func(e Evidence, stable int64) Evidence {
		e.LastStable = map[topicpartition.Name]int64{place: stable}
		return e
	}
	rebalances := func(secondsAgo ...int) (e Evidence) {
		for _, s := range secondsAgo {
			e.Rebalances = append(e.Rebalances, Rebalance{time.Duration(s) * time.Second, "session timed out"})
		}
		return e
	}
	// committing samples two minutes of 100 records per second, in which the group commits at an
	// interval until some seconds ago. The log now ends at 20,000.
	committing := func(interval, until int64) Evidence {
		e := Evidence{Period: time.Minute}
		for ago := int64(120); ago > 0; ago -= 5 {
			commit := until
			for commit < ago {
				commit += interval
			}
			then := map[topicpartition.Name]Partition{place: at(20_000-100*commit, 20_000-100*ago)}
			e.Samples = append(e.Samples, Sample{time.Duration(ago) * time.Second, then})
			if ago == 60 {
				e.Earlier = then
			}
		}
		return e
	}
	for _, test := range []struct {
		name     string
		now      Partition
		evidence Evidence
		change   func(*Group)
		codes    string
		text     string
	}{
		{name: "no lag", now: at(9, 9), change: func(g *Group) { g.Members = nil }},
		{name: "one look", now: at(0, 9000)},
		{name: "keeping up", now: at(6500, 7000), evidence: minuteAgo(at(900, 1000))},
		{name: "a marker is left", now: at(8, 9), evidence: minuteAgo(at(8, 9))},
		{name: "no members", now: at(0, 9), change: func(g *Group) { g.Members = nil }, codes: "no-members"},
		{name: "offline", now: at(0, 9), evidence: Evidence{Leaderless: map[topicpartition.Name]bool{place: true}}, codes: "no-leader"},
		{name: "unassigned", now: at(0, 9), change: func(g *Group) { g.Partitions[0].Owner = nil }, codes: "unassigned"},
		{name: "stuck", now: at(1234, 3000), evidence: minuteAgo(at(1234, 2000)), codes: "stuck", text: `"app", and the record at offset 1,234 of t-0`},
		{name: "paused", now: at(18_300, 20_000), evidence: committing(5, 17), codes: "stuck", text: "at least 15 s"},
		{name: "between commits", now: at(19_300, 20_000), evidence: committing(5, 7)},
		{name: "rare commits are no stall", now: at(17_300, 20_000), evidence: committing(30, 27), codes: "slower-than-producers"},
		{name: "a recent transaction", now: at(18_300, 20_000), evidence: holding(committing(5, 17), 18_300), codes: "open-transaction"},
		{name: "too short to tell", now: at(5, 90), evidence: Evidence{Earlier: map[topicpartition.Name]Partition{place: at(5, 90)}, Period: time.Second}},
		{name: "never committed", now: at(Unknown, 9), evidence: minuteAgo(at(Unknown, 9)), codes: "no-commits"},
		{name: "transaction", now: at(4, 90), evidence: holding(minuteAgo(at(4, 90)), 5), codes: "open-transaction", text: "offset 5 of t-0"},
		{name: "short transactions", now: at(600, 610), evidence: holding(minuteAgo(at(0, 10)), 600)},
		{name: "stuck before a transaction", now: at(4, 90), evidence: holding(minuteAgo(at(4, 90)), 80), codes: "stuck"},
		{name: "rebalancing", now: at(0, 9), change: func(g *Group) { g.State = "PreparingRebalance" }, codes: "rebalancing"},
		{name: "members start together", now: at(0, 9), evidence: rebalances(64, 63, 62, 60)},
		{name: "repeated", now: at(0, 9), evidence: rebalances(180, 100, 20), codes: "repeated-rebalances", text: "3 times in 3 min. The last cause: session timed out"},
		{name: "throttled", now: at(0, 9), evidence: Evidence{Throttled: []string{"other", "app"}}, codes: "throttled"},
		{name: "slower", now: at(600, 6000), evidence: minuteAgo(at(0, 0)), codes: "slower-than-producers", text: "reads 10 records per second, and the producers write 100"},
		{name: "gaining", now: at(1200, 7200), evidence: minuteAgo(at(0, 6600)), codes: "catching-up", text: "in about 10 min"},
		{
			name: "a share group finishes records out of order", now: Partition{Topic: "t", End: 900, Lag: 300}, evidence: minuteAgo(at(0, 900)),
			change: func(g *Group) { g.Type = Share }, codes: "catching-up", text: "in about 30 s",
		},
	} {
		g := &Group{Type: Classic, State: "Stable", Members: []Member{member}, Partitions: []Partition{test.now}}
		if test.change != nil {
			test.change(g)
		}
		var codes, texts []string
		for _, c := range g.Diagnose(test.evidence).Causes {
			codes, texts = append(codes, c.Code), append(texts, c.Problem, c.Advice)
		}
		if strings.Join(codes, " ") != test.codes || !strings.Contains(strings.Join(texts, " "), test.text) {
			t.Errorf("%s: got %v %q, want %q with %q", test.name, codes, texts, test.codes, test.text)
		}
	}
}
