package metadata

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
)

func TestElectRestored(t *testing.T) {
	for leader, want := range map[BrokerID]string{NoBroker: "[2]", 1: "[]"} {
		m := withPartition(t, Partition{Replicas: brokers(1, 2, 4), ISR: brokers(4), Leader: leader})
		if got := newLeaders(planned(t, m, ElectRestored(testID('t', 1), 0, 2)).Records); got != want {
			t.Errorf("with leader %d: elected %s, want %s", leader, got, want)
		}
	}
}

func TestRaiseLeaderEpoch_OnlyWithoutALeader(t *testing.T) {
	for _, leader := range []BrokerID{NoBroker, 1} {
		m := withPartition(t, Partition{ISR: brokers(1), Leader: leader})
		replay(t, m, planned(t, m, RaiseLeaderEpoch(testID('t', 1), 0, 7)).Records...)
		replay(t, m, planned(t, m, RaiseLeaderEpoch(testID('t', 1), 0, 5)).Records...)
		topic, _ := m.next.topic("t")
		if p := topic.Partitions[0]; (p.LeaderEpoch == 7) != (leader == NoBroker) || p.Leader != leader {
			t.Errorf("with leader %d: %+v", leader, p)
		}
	}
}

func TestRestoreTopic_CreatesALargeTopicInSteps(t *testing.T) {
	const partitions, leaderEpoch = 2*PartitionsPerStep + 1, 7
	m := withPartition(t, Partition{ISR: brokers(1), Leader: 1})
	in := kmsg.CreateTopicsRequestTopic{Topic: "large", NumPartitions: partitions, ReplicationFactor: 3}
	restore := RestoreTopic(in, testID('t', 2), leaderEpoch, []int32{partitions - 1, 0})
	for _, want := range []int{PartitionsPerStep, 2 * PartitionsPerStep, partitions, partitions} {
		replay(t, m, planned(t, m, restore).Records...)
		topic, _ := m.next.topicByID(testID('t', 2))
		if len(topic.Partitions) != want {
			t.Fatalf("the topic has %d partitions, want %d", len(topic.Partitions), want)
		}
		for i, p := range topic.Partitions {
			if offline := i == 0 || i == partitions-1; p.LeaderEpoch != leaderEpoch || (p.Leader == NoBroker) != offline {
				t.Fatalf("partition %d: %+v", i, p)
			}
		}
	}
	small := kmsg.CreateTopicsRequestTopic{Topic: "t", NumPartitions: 2, ReplicationFactor: 1}
	if records := planned(t, m, RestoreTopic(small, testID('t', 1), leaderEpoch, nil)).Records; len(records) > 0 {
		t.Errorf("a small topic that exists gets %v", records)
	}
}

func TestRecreateLost_MovesOnlyNamedLostReplicasAndElectsNone(t *testing.T) {
	m := withPartition(t, Partition{ISR: brokers(1), Leader: NoBroker}, 1, 3)
	recreate := RecreateLost(testID('t', 1), 0, brokers(1, 2))
	replay(t, m, planned(t, m, recreate).Records...)
	topic, _ := m.next.topic("t")
	p := topic.Partitions[0]
	for i, id := range p.Replicas {
		if b, _ := m.next.broker(id); b.Online(p.Directories[i]) != (id != 3) || p.Leader != NoBroker {
			t.Errorf("broker %d in %+v", id, p)
		}
	}
	if again := planned(t, m, recreate).Records; len(again) > 0 {
		t.Errorf("a second call writes %v", again)
	}
	for _, index := range []int32{-1, 1} {
		if _, err := m.Plan(RecreateLost(testID('t', 1), index, brokers(1)), 0); err == nil {
			t.Errorf("partition %d was accepted", index)
		}
	}
}

func TestRecreateLost_PrefersUncordonedDirectories(t *testing.T) {
	first, second := testID('d', 101), testID('d', 102)
	for want, cordoned := range map[uuid.UUID][]uuid.UUID{second: {first}, first: {first, second}} {
		m := withPartition(t, Partition{ISR: brokers(1), Leader: NoBroker}, 1)
		b, _ := m.next.broker(1)
		replay(t, m, &logrecord.BrokerRegistrationChangeRecord{
			BrokerID: 1, BrokerEpoch: int64(b.Epoch), LogDirs: []uuid.UUID{first, second}, CordonedLogDirs: cordoned,
		})
		replay(t, m, planned(t, m, RecreateLost(testID('t', 1), 0, brokers(1))).Records...)
		topic, _ := m.next.topic("t")
		if got := topic.Partitions[0].Directories[0]; got != want {
			t.Errorf("with %v cordoned the replica is in %v, want %v", cordoned, got, want)
		}
	}
}
