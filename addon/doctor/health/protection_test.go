package health

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client/quorum"
	"sluice/protocol/ext/report"
)

const nowMs = 1_000 * 24 * 3_600_000

// fixture is a protected cluster of three nodes with both roles, in three racks and with a bucket.
type fixture struct {
	Cluster
	nodes    []report.Node
	contacts [][]report.Contact // by index of the broker
}

func protected() *fixture {
	f := &fixture{HasController: true, Now: time.UnixMilli(nowMs), Quorum: &quorum.Quorum{}, contacts: make([][]report.Contact, 3)}
	f.Quorum.LeaderID = 1
	for id := int32(1); id <= 3; id++ {
		f.Brokers = append(f.Brokers, Broker{ID: id, Rack: itoa(id), Configs: map[string]string{services: "[]"}})
		f.nodes = append(f.nodes, report.Node{
			ID: id, Controller: true, Voters: []report.Voter{{ID: 1, Directory: "a"}, {ID: 2, Directory: "b"}, {ID: 3, Directory: "c"}}, Backup: &report.Backup{IntervalMs: 300_000, Begun: true},
			Certificates: []report.Certificate{{Listener: "SSL", Store: "key", NotAfterMs: nowMs + report.ExpiryWarning.Milliseconds(), Needed: true}},
		})
		f.Quorum.CurrentVoters = append(f.Quorum.CurrentVoters, fetching(id))
	}
	f.Brokers[0].Configs[services] = `[{"name":"backup"}]`
	f.place(1, 2, 3)
	return f
}

func fetching(id int32) quorum.Replica {
	return quorum.Replica{ReplicaID: id, LastFetchTimestamp: nowMs, LastCaughtUpTimestamp: nowMs}
}

func (f *fixture) place(replicas ...int32) {
	f.Topics = []kmsg.MetadataResponseTopic{{Topic: new("t"), Partitions: []kmsg.MetadataResponseTopicPartition{{Leader: replicas[0], Replicas: replicas, ISR: replicas}}}}
}

func (f *fixture) lose(voter int) {
	f.Quorum.CurrentVoters[voter].LastFetchTimestamp = nowMs - 11_000
	f.Quorum.CurrentVoters[voter].LastCaughtUpTimestamp = nowMs - 11_000
}

func (f *fixture) each(change func(*report.Node)) {
	for i := range f.nodes {
		change(&f.nodes[i])
	}
}

func (f *fixture) check() []Finding {
	for i, b := range f.Brokers {
		maps.Copy(b.Configs, report.OfNode.Configs(&f.nodes[i]))
		maps.Copy(b.Configs, report.OfContacts.Configs(f.contacts[i]))
	}
	return Check(f.Cluster)
}

func TestProtection(t *testing.T) {
	oneVoter := func(f *fixture) { f.Quorum.CurrentVoters = f.Quorum.CurrentVoters[:1] }
	dev := func(f *fixture) { f.each(func(n *report.Node) { n.Dev = true }) }
	refused := report.Contact{Origin: report.FromRegistration, ID: 3, Address: "h:1", Error: "refused", Bootstrap: true}
	alone := &report.Node{ID: 4, Controller: true, Active: true, Voters: []report.Voter{{ID: 4, Directory: "d"}}}
	for _, test := range []struct {
		name   string
		change func(*fixture)
		want   string // severities and codes
		text   string // in the first finding
	}{
		{"protected", func(*fixture) {}, "", ""},
		{"a voter is down", func(f *fixture) { f.lose(2) }, "warning voter-down", "one more voter stops"},
		{"a voter has a new disk", func(f *fixture) { f.lose(2); f.Quorum.Observers = []quorum.Replica{fetching(3)} }, "warning voter-replaced", "sluice recover"},
		{"a voter was an observer until lately", func(f *fixture) {
			f.Quorum.Observers = []quorum.Replica{{ReplicaID: 3, LastFetchTimestamp: nowMs - 1, LastCaughtUpTimestamp: nowMs - 1}}
		}, "", ""},
		{"three controllers, one voter", oneVoter, "warning voters-missing", "without a vote: 2, 3"},
		{"three brokers, one controller", func(f *fixture) { oneVoter(f); f.each(func(n *report.Node) { n.Controller = n.ID == 1 }) }, "warning voters-too-few", ""},
		{"one node", func(f *fixture) { oneVoter(f); f.Brokers = f.Brokers[:1]; f.place(1) }, "", ""},
		{"development", func(f *fixture) { oneVoter(f); dev(f); f.place(1); f.nodes[0].Backup.Uncovered = 1 }, "", ""},
		{"a wrong address", func(f *fixture) { f.contacts[0], f.contacts[1] = []report.Contact{refused}, []report.Contact{refused} }, "warning voter-unreachable", "voter 3 at h:1"},
		{"the address of a voter that is down", func(f *fixture) { f.lose(2); f.contacts[0] = []report.Contact{refused} }, "warning voter-down", ""},
		{"the address of a voter that has just stopped", func(f *fixture) { f.Fenced, f.contacts[0] = []int32{3}, []report.Contact{refused} }, "warning broker-fenced", ""},
		{"another voter's address", func(f *fixture) {
			f.contacts[0] = []report.Contact{{Origin: report.FromVoters, ID: 3, Node: &f.nodes[1]}}
		}, "warning voter-unreachable", "node 2 responds"},
		{"old bootstrap servers", func(f *fixture) {
			f.Quorum.CurrentVoters[2].ReplicaID = 9
			f.contacts[2] = []report.Contact{{Origin: report.FromBootstrap, ID: -1, Error: "refused", Bootstrap: true}}
		}, "warning bootstrap-servers-unreachable", "broker 3"},
		{"a second quorum", func(f *fixture) {
			f.contacts[0] = []report.Contact{{Origin: report.FromBootstrap, ID: -1, Node: alone}}
		}, "error two-clusters", "controller 4"},
		{"a follower with old voters", func(f *fixture) {
			f.contacts[0] = []report.Contact{{ID: 4, Node: &report.Node{ID: 4, Voters: alone.Voters}}}
		}, "", ""},
		{"a certificate expires", func(f *fixture) { f.each(func(n *report.Node) { n.Certificates[0].NotAfterMs-- }) }, "warning certificate-expires", "node 1, 2, 3"},
		{"a controller's certificate has expired", func(f *fixture) {
			f.contacts[0] = []report.Contact{{ID: 4, Node: &report.Node{ID: 4, Certificates: []report.Certificate{{NotAfterMs: nowMs, Needed: true}}}}}
		}, "error certificate-expired", "node 4"},
		{"another authority has expired", func(f *fixture) { f.nodes[0].Certificates = []report.Certificate{{NotAfterMs: nowMs}} }, "warning certificate-expired", ""},
		{"a bad renewal", func(f *fixture) { f.nodes[1].Renewals, f.nodes[1].StartErrors = []string{"x"}, []string{"x"} }, "warning renewal-ignored warning restart-would-fail", "node 2"},
		{"a deleted login", func(f *fixture) {
			f.contacts[0] = []report.Contact{{Origin: report.FromBrokers, ID: 2, Error: "x", Rejected: true}}
		}, "warning restart-would-fail", "node 1"},
		{"one clock is ahead", func(f *fixture) { f.Brokers[1].ClockAhead = time.Hour }, "warning clock-skew", "node 2 is 1h0m0s ahead"},
		{"the reader agrees with the odd clock", func(f *fixture) { f.Brokers[1].ClockAhead, f.Brokers[2].ClockAhead = time.Hour, time.Hour }, "warning clock-skew", "node 1 is 1h0m0s behind"},
		{"a controller's clock is behind", func(f *fixture) {
			f.contacts[0] = []report.Contact{{ID: 4, Node: &report.Node{ID: 4}, AheadMs: -61_000}}
		}, "warning clock-skew", "node 4"},
		{"a blocked port", func(f *fixture) {
			f.Fenced = []int32{3}
			f.each(func(n *report.Node) {
				n.BrokenLinks = []report.BrokenLink{{From: 1, To: 3, Address: "h:9092", Cause: "no response"}}
			})
		}, "warning broker-unreachable", "broker 1 does not reach broker 3 at h:9092 (no response), so broker 3 is fenced"},
		{"a broken link whose ends are both needed", func(f *fixture) {
			f.nodes[0].BrokenLinks = []report.BrokenLink{{From: 1, To: 3}}
		}, "error broker-unreachable", "needs both of them waits"},
		{"one rack", func(f *fixture) { f.Brokers[1].Rack = "1"; f.place(1, 2) }, "warning replicas-in-one-rack", "t-0"},
		{"more replicas than racks", func(f *fixture) { f.Brokers[1].Rack = "1" }, "", ""},
		{"a rack is left out", func(f *fixture) {
			f.Brokers, f.nodes, f.contacts = append(f.Brokers, Broker{ID: 4, Rack: "1", Configs: map[string]string{}}), append(f.nodes, f.nodes[0]), append(f.contacts, nil)
			f.place(1, 2, 4)
		}, "warning replicas-share-rack", "t-0"},
		{"one replica", func(f *fixture) { f.place(1) }, "warning single-replica", "t-0"},
		{"all disks are empty", func(f *fixture) { f.Topics[0].Partitions[0].Leader = -1 }, "error no-leader", "are running, so they have lost files: run `sluice recover`"},
		{"a broker lacks the URL", func(f *fixture) { f.nodes[2].Backup = nil }, "warning store-not-configured", "broker 3"},
		{"a broker only reads", func(f *fixture) { f.nodes[2].Backup.ReadOnly = true }, "warning store-not-configured", "only reads"},
		{"a drill", func(f *fixture) {
			f.each(func(n *report.Node) { n.Backup.ReadOnly = true })
			f.Brokers[0].Configs[services] = "[]"
		}, "", ""},
		{"no broker makes backups", func(f *fixture) { f.Brokers[0].Configs[services] = "[]" }, "warning backup-stopped", "no broker"},
		{"a broker cannot be read", func(f *fixture) { delete(f.Brokers[0].Configs, services) }, "", ""},
		{"an old backup", func(f *fixture) { f.Brokers[0].Configs[backupAgeMs] = "1200001" }, "warning backup-stopped", "20m0s old"},
		{"a failing backup", func(f *fixture) {
			f.Brokers[0].Configs[backupAgeMs], f.Brokers[0].Configs[backupError] = "1200001", "x"
		}, "warning backup-failing", ""},
		{"deletions fail", func(f *fixture) {
			f.Brokers[1].Configs[tieredError], f.Brokers[1].Configs[tieredDeleteError] = "x", "x"
		}, "warning deletion-failing", "broker 2"},
		{"late records", func(f *fixture) {
			f.nodes[0].Backup.Overdue, f.nodes[1].Backup.Overdue = &report.Waiting{Topic: "a", AgeMs: 1}, &report.Waiting{Topic: "b", AgeMs: 2}
		}, "warning records-not-backed-up", "b-0"},
		{"a topic without a backup", func(f *fixture) { f.nodes[0].Backup.Uncovered, f.nodes[0].Backup.FirstUncovered = 1, []string{"t"} }, "warning topics-not-backed-up", "1 topic have no backup: t"},
	} {
		f := protected()
		test.change(f)
		found := f.check()
		var got []string
		for _, finding := range found {
			got = append(got, string(finding.Severity), finding.Code)
		}
		if strings.Join(got, " ") != test.want || len(found) > 0 && !strings.Contains(found[0].Problem+found[0].Change, test.text) {
			t.Errorf("%s: found %v, want %s with %q", test.name, found, test.want, test.text)
		}
	}
}

func TestWaiting_Late(t *testing.T) {
	for w, want := range map[report.Waiting]bool{
		{AgeMs: 3_600_000, MaxAgeMs: -1}: false, {AgeMs: 3_600_001, MaxAgeMs: -1}: true,
		{AgeMs: 601_000, MaxAgeMs: 1000}: false, {AgeMs: 601_001, MaxAgeMs: 1000}: true,
	} {
		if w.Late() != want {
			t.Errorf("%+v: want %v", w, want)
		}
	}
}
