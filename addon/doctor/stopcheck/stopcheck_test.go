package stopcheck

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"pgregory.net/rapid"

	"sluice/addon/doctor/health"
	"sluice/client/quorum"
	"sluice/protocol/ext/report"
)

// model is a cluster whose dead nodes were last caught up a millisecond before the check.
type model struct {
	voters, observers, dead []int32
	starting                []int32 // they follow the metadata log, but do not serve
	partitions              []Partition
	shrunk                  []Partition // replaces partitions after the first read, if set
	began                   time.Time
	reports                 []health.Broker
	reportsErr              error
}

func (m *model) Partitions(context.Context, []int32) ([]Partition, error) {
	current := m.partitions
	if m.shrunk != nil {
		m.partitions = m.shrunk
	}
	return current, nil
}

func (m *model) Describe(context.Context) (q quorum.Quorum, _ error) {
	q.LeaderID = m.voters[0]
	states := func(ids []int32) (replicas []quorum.Replica) {
		for _, id := range ids {
			at := time.Now().UnixMilli()
			if slices.Contains(m.dead, id) {
				at = m.began.UnixMilli() - 1
			} else if id != q.LeaderID {
				at -= 400
			}
			replicas = append(replicas, quorum.Replica{ReplicaID: id, LastCaughtUpTimestamp: at})
		}
		return replicas
	}
	q.CurrentVoters, q.Observers = states(m.voters), states(m.observers)
	return q, nil
}

func (m *model) Ping(_ context.Context, broker int32) error {
	if slices.Contains(m.starting, broker) {
		return errors.New("connection refused")
	}
	return nil
}

func orders(minISR int, replicas []int32, isr ...int32) []Partition {
	return []Partition{{Topic: "orders", Replicas: replicas, ISR: isr, MinISR: minISR}}
}

func TestCheck(t *testing.T) {
	three, brokers := []int32{1, 2, 3}, []int32{4, 5, 6}
	const below = "cannot stop: 1 partition would be below its minimum ISR\n  orders-0 "
	for name, test := range map[string]struct {
		model
		query Query
		want  string
	}{
		"healthy":     {model{voters: three, partitions: orders(2, three, 1, 2, 3)}, Query{Nodes: []int32{2}}, "node 2 can stop"},
		"out of sync": {model{voters: three, partitions: orders(2, three, 1, 2)}, Query{Nodes: []int32{3}}, "node 3 can stop"},
		"at the minimum": {
			model{voters: three, partitions: orders(2, three, 1, 2)}, Query{Nodes: []int32{2}, AllowUnavoidable: true},
			"node 2 " + below + "needs 2 in sync and would have 1; down or behind: replica 3",
		},
		"dead but still in the ISR": {
			model{voters: three, observers: brokers, dead: []int32{6}, partitions: orders(2, brokers, 4, 5, 6)}, Query{Nodes: []int32{4}},
			"node 4 " + below + "needs 2 in sync and would have 1; down or behind: replica 6",
		},
		"restarted but still in the ISR": {
			model{voters: three, starting: []int32{3}, partitions: orders(2, three, 1, 2, 3)}, Query{Nodes: []int32{1}},
			"node 1 " + below + "needs 2 in sync and would have 1; down or behind: replica 3",
		},
		"shrinks during the check": {
			model{voters: three, partitions: orders(2, three, 1, 2, 3), shrunk: orders(2, three, 1, 2)}, Query{Nodes: []int32{1}},
			"node 1 " + below + "needs 2 in sync and would have 1; down or behind: replica 3",
		},
		"one replica": {
			model{voters: three, partitions: orders(2, []int32{2}, 2)}, Query{Nodes: []int32{2}},
			"node 2 " + below + "needs 1 in sync and would have 0; there are too few replicas for this stop",
		},
		"one replica and voter, allowed": {model{voters: []int32{1}, partitions: orders(2, []int32{1}, 1)}, Query{Nodes: []int32{1}, AllowUnavoidable: true}, "node 1 can stop"},
		"the dead voter itself":          {model{voters: three, dead: []int32{3}}, Query{Nodes: []int32{3}}, "node 3 can stop"},
		"a dead voter": {
			model{voters: three, dead: []int32{3}}, Query{Nodes: []int32{2}},
			"node 2 cannot stop: the metadata quorum would lose its majority\n  the quorum needs 2 in sync and would have 1; down or behind: voter 3",
		},
		"two of three": {
			model{voters: three}, Query{Nodes: []int32{2, 3}},
			"nodes 2, 3 cannot stop: the metadata quorum would lose its majority\n  the quorum needs 2 in sync and would have 1; there are too few voters for this stop",
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			test.began = time.Now()
			if v, err := Check(t.Context(), &test.model, test.query); err != nil || v.String() != test.want {
				t.Errorf("%s: got %q, %v, want %q", name, v, err, test.want)
			}
		})
	}
}

func TestCheck_UnknownNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if _, err := Check(t.Context(), &model{voters: []int32{1}}, Query{Nodes: []int32{7}}); !errors.Is(err, ErrUnknownNode) {
			t.Errorf("got %v", err)
		}
	})
}

// Whatever the state, a yes leaves every affected partition writable, and a healthy cluster that
// allows unavoidable outages always gets a yes.
func TestDecide_Invariants(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		subset := func(of []int32, least int, label string) []int32 {
			return rapid.Permutation(of).Draw(t, label)[:rapid.IntRange(least, len(of)).Draw(t, label+" size")]
		}
		all := []int32{1, 2, 3, 4, 5}
		replicas, stopping, alive := subset(all, 1, "replicas"), subset(all, 1, "stopping"), subset(all, 0, "alive")
		isr, minISR := subset(replicas, 0, "isr"), rapid.IntRange(1, 4).Draw(t, "minISR")

		left, affected := 0, false
		for _, id := range isr {
			if slices.Contains(stopping, id) {
				affected = true
			} else if slices.Contains(alive, id) {
				left++
			}
		}
		want := !affected || left >= minISR || left == len(replicas)
		if v := decide(Query{Nodes: stopping}, orders(minISR, replicas, isr...), liveness{nodes: alive}); v.Safe != want {
			t.Fatalf("%d would remain in sync, but: %v", left, v)
		}
		healthy := liveness{voters: all[:3], votes: all[:3], nodes: all}
		if v := decide(Query{Nodes: stopping, AllowUnavoidable: true}, orders(minISR, replicas, replicas...), healthy); !v.Safe {
			t.Fatalf("waiting would not help, but: %v", v)
		}
	})
}

func (m *model) Reports(context.Context, []int32) ([]health.Broker, error) {
	return m.reports, m.reportsErr
}

func reporting(n report.Node, contacts ...report.Contact) []health.Broker {
	configs := report.OfNode.Configs(&n)
	maps.Copy(configs, report.OfContacts.Configs(contacts))
	return []health.Broker{{ID: n.ID, Configs: configs}}
}

func TestCheck_Restart(t *testing.T) {
	refused := func(origin report.Origin, id int32) report.Contact {
		return report.Contact{Origin: origin, ID: id, Address: "h:1", Error: "refused"}
	}
	broken := report.Node{ID: 2, StartErrors: []string{"no key store"}}
	rejected := report.Contact{Origin: report.FromBrokers, ID: 1, Error: "bad certificate", Rejected: true}
	for name, test := range map[string]struct {
		reports []health.Broker
		err     error
		skip    bool
		want    string // the cause; empty if node 2 can stop
	}{
		"healthy":                      {reports: reporting(report.Node{ID: 2})},
		"no report":                    {},
		"a start error":                {reports: reporting(broken), want: "no key store"},
		"skipped":                      {reports: reporting(broken), skip: true},
		"denied":                       {err: kerr.ClusterAuthorizationFailed},
		"another node's start error":   {reports: reporting(report.Node{ID: 2}, report.Contact{Origin: report.FromVoters, ID: 3, Node: &report.Node{ID: 3, StartErrors: []string{"x"}}})},
		"a controller's start error":   {reports: reporting(report.Node{ID: 6}, report.Contact{Origin: report.FromVoters, ID: 2, Node: &broken}), want: "no key store"},
		"a stored address":             {reports: reporting(report.Node{ID: 2}, refused(report.FromVoters, 3)), want: "voter 3 cannot be reached at h:1: refused"},
		"an advertised address":        {reports: reporting(report.Node{ID: 2}, refused(report.FromRegistration, 3)), want: "voter 3 cannot be reached at h:1: refused"},
		"another node at the address":  {reports: reporting(report.Node{ID: 2}, report.Contact{Origin: report.FromVoters, ID: 3, Address: "h:1", Node: &report.Node{ID: 1}}), want: "voter 3 cannot be reached at h:1: node 1 responds there"},
		"a voter that is down":         {reports: reporting(report.Node{ID: 2}, refused(report.FromVoters, 5))},
		"its own address":              {reports: reporting(report.Node{ID: 6}, refused(report.FromRegistration, 2), report.Contact{Origin: report.FromVoters, ID: 2, Node: &report.Node{ID: 2}})},
		"the other brokers reject it":  {reports: reporting(report.Node{ID: 2}, rejected), want: "a new connection to broker 1 fails: bad certificate"},
		"one other broker rejects it":  {reports: reporting(report.Node{ID: 2}, rejected, report.Contact{Origin: report.FromBrokers, ID: 3})},
		"the other broker has stopped": {reports: reporting(report.Node{ID: 2}, refused(report.FromBrokers, 1))},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := &model{voters: []int32{1, 2, 3, 4, 5}, dead: []int32{5}, began: time.Now(), reports: test.reports, reportsErr: test.err}
			v, err := Check(t.Context(), m, Query{Nodes: []int32{2}, SkipRestartCheck: test.skip})
			var want []RestartFailure
			if test.want != "" {
				want = []RestartFailure{{2, test.want}}
			}
			if err != nil || v.Safe != (want == nil) || !slices.Equal(v.Restarts, want) || v.RestartUnchecked != (test.err != nil) {
				t.Errorf("%s: %+v, %v", name, v, err)
			}
		})
	}
}
