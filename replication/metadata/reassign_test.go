package metadata

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
)

type move = kmsg.AlterPartitionAssignmentsRequestTopicPartition

// reassigned plans moves of topic t that keep the replication factor. It returns the records, and the errors.
func reassigned(t *testing.T, m *Machine, moves ...move) (records []logrecord.ClusterRecord, codes []string) {
	result, err := AlterPartitionReassignments(&kmsg.AlterPartitionAssignmentsRequest{
		Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "t", Partitions: moves}},
	})(m, 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range result.Response.(*kmsg.AlterPartitionAssignmentsResponse).Topics[0].Partitions {
		codes = append(codes, code(p.ErrorCode))
	}
	return result.Records, codes
}

func reassigning(t *testing.T, p Partition) *Machine {
	m := withPartition(t, p)
	r := logrecord.NewPartitionChangeRecord()
	r.TopicID, r.PartitionID, r.AddingReplicas, r.RemovingReplicas = testID('t', 1), 0, list(p.Adding), list(p.Removing)
	replay(t, m, r)
	return m
}

func TestReassign_Bounds(t *testing.T) {
	moves := []move{{Partition: -1}, {Partition: 1}}
	for range maxRecordsPerOp + 1 {
		moves = append(moves, move{Replicas: []int32{3, 2, 1}})
	}
	records, codes := reassigned(t, ledBy(t, 1), append(moves, move{Replicas: []int32{1, 2, 3}})...)
	expect(t, "records", len(records), maxRecordsPerOp)
	expect(t, "no such partitions", codes[:3], "[UNKNOWN_TOPIC_OR_PARTITION UNKNOWN_TOPIC_OR_PARTITION ok]")
	expect(t, "one change too many, and none", codes[len(codes)-2:], "[UNKNOWN_SERVER_ERROR ok]")
}

// Broker 1 leads and is being added. Broker 4 is fenced.
func TestReassign_CancelElectsUncleanlyOnlyIfEnabled(t *testing.T) {
	for _, test := range []struct {
		replicas, isr []BrokerID
		unclean       bool
		leaders, code string
	}{
		{replicas: brokers(4, 2, 1), isr: brokers(1), unclean: false, leaders: "[]", code: "INVALID_REPLICA_ASSIGNMENT"},
		{replicas: brokers(4, 2, 1), isr: brokers(1), unclean: true, leaders: "[2]", code: "ok"},
		{replicas: brokers(4, 2, 1), isr: brokers(4, 1), unclean: false, leaders: "[-1]", code: "ok"},
		{replicas: brokers(1), isr: brokers(1), unclean: true, leaders: "[]", code: "INVALID_REPLICA_ASSIGNMENT"},
	} {
		m := reassigning(t, Partition{Replicas: test.replicas, ISR: test.isr, Leader: 1, Adding: brokers(1)})
		m.settings.UncleanLeaderElection = test.unclean
		records, codes := reassigned(t, m, move{})
		expect(t, test, newLeaders(records), test.leaders)
		expect(t, test, codes, []string{test.code})
	}
}

func TestListReassignments_OfNamedPartitions(t *testing.T) {
	m := reassigning(t, Partition{ISR: brokers(1), Leader: 1, Removing: brokers(3)})
	result := planned(t, m, ListPartitionReassignments(&kmsg.ListPartitionReassignmentsRequest{
		Topics: []kmsg.ListPartitionReassignmentsRequestTopic{{Topic: "t", Partitions: []int32{-1, 0, 1}}, {Topic: "none", Partitions: []int32{0}}},
	}))
	expect(t, "the list", printClusterResponse(result.Response), "t-0 replicas=[1 2 3] adding=[] removing=[3]\n")
}
