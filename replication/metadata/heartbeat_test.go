package metadata

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
)

// expect compares the printed forms of two values.
func expect(t *testing.T, what, got, want any) {
	t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("%+v: %v, want %v", what, got, want)
	}
}

func ledBy(t *testing.T, id BrokerID) *Machine {
	return withPartition(t, Partition{ISR: brokers(1, 2, 3), Leader: id})
}

// beat plans a heartbeat of a broker that is caught up. It returns whether the broker is fenced and should
// shut down, and the number of records.
func beat(t *testing.T, m *Machine, id BrokerID, req kmsg.BrokerHeartbeatRequest) string {
	b, _ := m.next.broker(id)
	req.BrokerID, req.BrokerEpoch, req.CurrentMetadataOffset = int32(id), int64(b.Epoch), m.offset
	result, err := BrokerHeartbeat(&req)(m, 0)
	if err != nil {
		t.Fatal(err)
	}
	resp := result.Response.(*kmsg.BrokerHeartbeatResponse)
	return fmt.Sprint(resp.IsFenced, resp.ShouldShutdown, len(result.Records))
}

func TestHeartbeat_Transitions(t *testing.T) {
	type request = kmsg.BrokerHeartbeatRequest
	for name, test := range map[string]struct {
		id BrokerID
		request
		want string
	}{
		"fenced, and wants to stay so":   {4, request{WantFence: true}, "true false 0"},
		"fenced, and wants to stop":      {4, request{WantShutdown: true}, "true true 1"},
		"wants both":                     {6, request{WantFence: true, WantShutdown: true}, "true true 1"},
		"wants a fence, and lost a disk": {6, request{WantFence: true, OfflineLogDirs: [][16]byte{testID('d', 61)}}, "true false 2"},
		"lost a disk with no replica":    {2, request{OfflineLogDirs: [][16]byte{testID('d', 21)}}, "false false 1"},
	} {
		expect(t, name, beat(t, withPartition(t, Partition{ISR: brokers(1, 2), Leader: 1}, 2), test.id, test.request), test.want)
	}
	m := ledBy(t, 1)
	expect(t, "an unregistered broker", code(planned(t, m, BrokerHeartbeat(&request{BrokerID: 9})).Response.(*kmsg.BrokerHeartbeatResponse).ErrorCode), "STALE_BROKER_EPOCH")
	stopping, _ := m.next.broker(5)
	expect(t, "a shutdown that is on record", m.beginShutdown(stopping), "[]")
}

// A broker may stop once it leads nothing, and the active brokers have seen the new leaders.
func TestHeartbeat_ControlledShutdownWaits(t *testing.T) {
	for _, test := range []struct {
		leader BrokerID
		seen   int64
		want   string
	}{{1, 10, "true true 2"}, {1, 9, "false false 0"}, {2, 10, "false false 0"}} {
		m := ledBy(t, test.leader)
		for _, s := range m.sessions {
			s.metadataOffset = test.seen
		}
		m.sessions[2].shutdownOffset = 10
		expect(t, test, beat(t, m, 2, kmsg.BrokerHeartbeatRequest{WantShutdown: true}), test.want)
	}
}

func TestPlace_StoppingBrokerCountsAsFenced(t *testing.T) {
	m := withBroker(t, levelCordoned)
	replay(t, m, &logrecord.RegisterBrokerRecord{BrokerID: 2, InControlledShutdown: true})
	for factor, want := range map[int]string{1: "[[1] [1]]", 2: "[[1 2] [1 2]]"} {
		replicas, _ := m.place(m.usableBrokers(), 2, factor)
		expect(t, factor, replicas, want)
	}
	replay(t, m, &logrecord.BrokerRegistrationChangeRecord{BrokerID: 1, InControlledShutdown: inControlledShutdown})
	_, rejected := m.place(m.usableBrokers(), 1, 1)
	expect(t, "every broker stops", code(rejected.Code), "INVALID_REPLICATION_FACTOR")
}

// withBroker returns a machine at a metadata version, whose unfenced broker 1 has two directories.
func withBroker(t *testing.T, level int16) *Machine {
	m := newACLMachine(t, level).Machine
	replay(t, m, &logrecord.RegisterBrokerRecord{BrokerID: 1, LogDirs: []uuid.UUID{testID('d', 1), testID('d', 2)}})
	return m
}

func TestHeartbeat_Directories(t *testing.T) {
	first := [][16]byte{testID('d', 1)}
	for level, req := range map[int16]kmsg.BrokerHeartbeatRequest{levelDirectories: {OfflineLogDirs: first}, levelCordoned: {CordonedLogDirs: first}} {
		expect(t, level-1, beat(t, withBroker(t, level-1), 1, req), "false false 0")
		expect(t, level, beat(t, withBroker(t, level), 1, req), "false false 1")
	}
	m := withBroker(t, levelCordoned)
	replay(t, m,
		&logrecord.BrokerRegistrationChangeRecord{BrokerID: 1, CordonedLogDirs: []uuid.UUID{first[0]}},
		&logrecord.BrokerRegistrationChangeRecord{BrokerID: 1, Fenced: unfence},
	)
	expect(t, "the same cordon", beat(t, m, 1, kmsg.BrokerHeartbeatRequest{CordonedLogDirs: first}), "false false 0")
	expect(t, "its end", beat(t, m, 1, kmsg.BrokerHeartbeatRequest{CordonedLogDirs: first[:0]}), "false false 1")
}

// Below the metadata version of directories, a broker registers none.
func TestBroker_WithoutDirectories(t *testing.T) {
	m := newACLMachine(t, levelDirectories-1).Machine
	replay(t, m, &logrecord.RegisterBrokerRecord{BrokerID: 1, CordonedLogDirs: []uuid.UUID{}})
	b, _ := m.next.broker(1)
	expect(t, "the default directory", m.next.defaultDirectory(1), DirectoryMigrating)
	expect(t, "any directory is online", b.Online(testID('d', 1)), true)
	expect(t, "it takes new replicas", b.HasUncordonedDirectory(), true)
}

func TestMayLead(t *testing.T) {
	m := ledBy(t, 1)
	expect(t, "a stopping broker is active", m.next.active(5), false)
	expect(t, "an unregistered broker is active", m.next.active(9), false)
	p, mayLead := Partition{Replicas: brokers(9), Directories: []uuid.UUID{DirectoryUnassigned}}, m.mayLead(func(BrokerID) bool { return true })
	expect(t, "an unregistered broker may lead", mayLead(p, 9), false)
	expect(t, "a broker without a replica may lead", mayLead(p, 1), false)
}

func TestDue_FencesOnlyAnUnfencedRemoteBroker(t *testing.T) {
	for name, test := range map[string]struct {
		id     BrokerID
		epochs BrokerEpoch // by which the session is behind
		want   int
	}{"remote": {6, 0, 1}, "local": {1, 0, 0}, "fenced": {4, 0, 0}, "unregistered": {9, 0, 0}, "an earlier incarnation": {6, 1, 0}} {
		m, s := ledBy(t, 1), &session{contactMs: -10_000, shutdownOffset: -1}
		if b, found := m.next.broker(test.id); found {
			s.epoch = b.Epoch - test.epochs
		}
		m.sessions[test.id] = s
		expect(t, name, len(planned(t, m, Due()).Records), test.want)
	}
}
