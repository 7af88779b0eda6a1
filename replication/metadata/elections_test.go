package metadata

import (
	"fmt"
	"slices"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
)

func command(t *testing.T, line string) *datadriven.TestData {
	name, args, err := datadriven.ParseLine(line)
	if err != nil {
		t.Fatal(err)
	}
	return &datadriven.TestData{Cmd: name, CmdArgs: args}
}

// withPartition returns a machine whose topic t has one partition, on brokers 1 to 3 unless p has other
// replicas. Broker 4 is fenced, and broker 5 is shutting down. The replicas on lostDirs have no directory.
func withPartition(t *testing.T, p Partition, lostDirs ...BrokerID) *Machine {
	h := newHarness(t)
	h.init(command(t, "init elr=0"))
	h.join(command(t, "join ids=(1,2,3,5,6)"))
	h.register(command(t, "register id=4"))
	m := h.machine
	stopping, _ := m.next.broker(5)
	replay(t, m, &logrecord.BrokerRegistrationChangeRecord{BrokerID: 5, BrokerEpoch: int64(stopping.Epoch), InControlledShutdown: 1})
	if p.Replicas == nil {
		p.Replicas = brokers(1, 2, 3)
	}
	r := m.newPartition(testID('t', 1), 0, p.Replicas, p.ISR)
	r.Leader, r.LeaderRecoveryState = int32(p.Leader), recoveryState(p.Recovering)
	for _, id := range lostDirs {
		r.Directories[slices.Index(p.Replicas, id)] = testID('d', 999)
	}
	replay(t, m, &logrecord.TopicRecord{Name: "t", TopicID: r.TopicID}, r)
	return m
}

func replay(t *testing.T, m *Machine, records ...logrecord.ClusterRecord) {
	for _, r := range records {
		if err := m.Replay(m.NextOffset(), r); err != nil {
			t.Fatal(err)
		}
	}
}

// planned returns the records of an operation that succeeds, and its response.
func planned(t *testing.T, m *Machine, op Op) Result {
	result, err := m.Plan(op, 0)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

// newLeaders prints the leaders that some records elect.
func newLeaders(records []logrecord.ClusterRecord) string {
	var leaders []int32
	for _, r := range records {
		leaders = append(leaders, r.(*logrecord.PartitionChangeRecord).Leader)
	}
	return fmt.Sprint(leaders)
}

func TestElectLeaders(t *testing.T) {
	leaderless := Partition{Replicas: brokers(1, 2, 4), ISR: brokers(4), Leader: NoBroker}
	for name, test := range map[string]struct {
		p          Partition
		lostDirs   []BrokerID
		unclean    bool
		designated int32 // 0 for none
		index      int32
		want       string
	}{
		"a negative partition":     {p: leaderless, index: -1, want: "[] UNKNOWN_TOPIC_OR_PARTITION"},
		"the partition after":      {p: leaderless, index: 1, want: "[] UNKNOWN_TOPIC_OR_PARTITION"},
		"no replicas":              {p: Partition{Replicas: []BrokerID{}, ISR: brokers(1)}, want: "[] ELIGIBLE_LEADERS_NOT_AVAILABLE"},
		"preferred, out of sync":   {p: leaderless, want: "[] PREFERRED_LEADER_NOT_AVAILABLE"},
		"preferred, with no disks": {p: Partition{ISR: brokers(1), Leader: NoBroker}, lostDirs: brokers(1, 2, 3), want: "[] PREFERRED_LEADER_NOT_AVAILABLE"},
		"unclean, with one disk":   {p: leaderless, unclean: true, lostDirs: brokers(1), want: "[2] ok"},
		"designated":               {p: leaderless, designated: 2, lostDirs: brokers(2), want: "[2] ok"},
		"designated, but fenced":   {p: leaderless, designated: 4, want: "[] ELIGIBLE_LEADERS_NOT_AVAILABLE"},
	} {
		request := &kmsg.ElectLeadersRequest{Topics: []kmsg.ElectLeadersRequestTopic{{Topic: "t", Partitions: []int32{test.index}}}}
		if test.unclean {
			request.ElectionType = 1
		}
		op := ElectLeaders(request)
		if test.designated != 0 {
			op = ElectDesignated(request, [][]int32{{test.designated}})
		}
		result := planned(t, withPartition(t, test.p, test.lostDirs...), op)
		got := newLeaders(result.Records) + " " + code(result.Response.(*kmsg.ElectLeadersResponse).Topics[0].Partitions[0].ErrorCode)
		if got != test.want {
			t.Errorf("%s: %s, want %s", name, got, test.want)
		}
	}
}

func TestElectLeaders_AllOmitsThoseThatNeedNone(t *testing.T) {
	for leader, want := range map[BrokerID]int{1: 0, 2: 1} {
		result := planned(t, withPartition(t, Partition{ISR: brokers(leader), Leader: leader}), ElectLeaders(&kmsg.ElectLeadersRequest{}))
		if got := result.Response.(*kmsg.ElectLeadersResponse).Topics[0].Partitions; len(got) != want {
			t.Errorf("leader %d: %+v", leader, got)
		}
	}
}

func TestElectLeaders_Limit(t *testing.T) {
	for count, want := range map[int]error{maxRecordsPerOp: nil, maxRecordsPerOp + 1: errTooLarge} {
		m := withPartition(t, Partition{ISR: brokers(1, 2), Leader: 2})
		request := &kmsg.ElectLeadersRequest{Topics: []kmsg.ElectLeadersRequestTopic{{Topic: "t", Partitions: make([]int32, count)}}}
		if _, err := ElectLeaders(request)(m, 0); err != want {
			t.Errorf("%d elections: %v", count, err)
		}
	}
}

// The last ISR member goes, by an event of its broker or because its directory has failed.
func TestUncleanElection_OnlyIfEnabled(t *testing.T) {
	for enabled, want := range map[bool]string{false: "[-1]", true: "[2]"} {
		m := withPartition(t, Partition{ISR: brokers(1), Leader: 1}, 1)
		m.settings.UncleanLeaderElection = enabled
		fenced := m.leaderChanges(leaderChange{remove: 1, add: NoBroker, unclean: NoBroker}, func(Partition) bool { return true })
		altered := planned(t, m, AlterPartition(proposal(m, func(*proposed) {})))
		if newLeaders(fenced) != want || newLeaders(altered.Records) != want {
			t.Errorf("enabled %v: leaders %s and %s, want %s", enabled, newLeaders(fenced), newLeaders(altered.Records), want)
		}
	}
}

func TestElectDesignated_DoesNotReplaceALeader(t *testing.T) {
	m := withPartition(t, Partition{ISR: brokers(1), Leader: 1})
	request := &kmsg.ElectLeadersRequest{Topics: []kmsg.ElectLeadersRequestTopic{{Topic: "t", Partitions: []int32{0}}}}
	expect(t, "elected", newLeaders(planned(t, m, ElectDesignated(request, [][]int32{{2}})).Records), "[]")
}

// A reassignment may have removed the last known leader.
func TestElectDesignated_OnlyAReplica(t *testing.T) {
	m := withPartition(t, Partition{ISR: brokers(1), Leader: NoBroker})
	emptied := logrecord.NewPartitionChangeRecord()
	emptied.TopicID, emptied.PartitionID, emptied.ISR, emptied.LastKnownELR = testID('t', 1), 0, []int32{}, []int32{6}
	replay(t, m, &logrecord.FeatureLevelRecord{Name: FeatureELR, FeatureLevel: 1}, emptied)
	request := &kmsg.ElectLeadersRequest{Topics: []kmsg.ElectLeadersRequestTopic{{Topic: "t", Partitions: []int32{0}}}}
	if got := newLeaders(planned(t, m, ElectDesignated(request, [][]int32{{6}})).Records); got != "[]" {
		t.Errorf("elected: %s", got)
	}
}
