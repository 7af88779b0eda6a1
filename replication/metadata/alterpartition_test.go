package metadata

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type proposed = kmsg.AlterPartitionRequestTopicPartition

// proposal is broker 1's request for an ISR of itself, after change.
func proposal(m *Machine, change func(*proposed)) *kmsg.AlterPartitionRequest {
	p := proposed{NewISR: []int32{1}}
	change(&p)
	leader, _ := m.next.broker(1)
	return &kmsg.AlterPartitionRequest{
		BrokerID: 1, BrokerEpoch: int64(leader.Epoch),
		Topics: []kmsg.AlterPartitionRequestTopic{{TopicID: testID('t', 1), Partitions: []proposed{p}}},
	}
}

func TestAlterPartition_Checks(t *testing.T) {
	p := Partition{Replicas: brokers(1, 2, 5, 9), ISR: brokers(1), Leader: 1}
	follower, _ := withPartition(t, p).next.broker(2)
	joins := func(id int32, epoch BrokerEpoch) func(*proposed) {
		return func(p *proposed) {
			p.NewEpochISR = []kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{{BrokerID: id, BrokerEpoch: int64(epoch)}}
		}
	}
	for name, test := range map[string]struct {
		change     func(*proposed)
		recovering bool
		want       *kerr.Error
		records    int
	}{
		"no change":               {change: func(*proposed) {}},
		"a negative partition":    {change: func(p *proposed) { p.Partition = -1 }, want: kerr.UnknownTopicOrPartition},
		"the partition after":     {change: func(p *proposed) { p.Partition = 1 }, want: kerr.UnknownTopicOrPartition},
		"a later partition epoch": {change: func(p *proposed) { p.PartitionEpoch = 1 }, want: kerr.NotController},
		"the current broker":      {change: joins(2, follower.Epoch), records: 1},
		"an earlier broker epoch": {change: joins(2, follower.Epoch-1), want: kerr.IneligibleReplica},
		"a broker that stops":     {change: joins(5, NoBrokerEpoch), want: kerr.IneligibleReplica},
		"an unregistered broker":  {change: joins(9, NoBrokerEpoch), want: kerr.IneligibleReplica},
		"no replica":              {change: joins(3, NoBrokerEpoch), want: kerr.InvalidRequest},
		"an unknown state":        {change: func(p *proposed) { p.LeaderRecoveryState = 2 }, want: kerr.InvalidRequest},
		"back to recovery":        {change: func(p *proposed) { p.LeaderRecoveryState = recovering }, want: kerr.InvalidRequest},
		"still in recovery":       {change: func(p *proposed) { p.LeaderRecoveryState = recovering }, recovering: true},
		"growth in recovery": {
			change: func(p *proposed) { p.LeaderRecoveryState, p.NewISR = recovering, []int32{1, 2} }, recovering: true, want: kerr.InvalidRequest,
		},
	} {
		p.Recovering = test.recovering
		m := withPartition(t, p)
		result := planned(t, m, AlterPartition(proposal(m, test.change)))
		got := result.Response.(*kmsg.AlterPartitionResponse).Topics[0].Partitions[0]
		if kerr.TypedErrorForCode(got.ErrorCode) != test.want || len(result.Records) != test.records {
			t.Errorf("%s: %s with %d records, want %v", name, code(got.ErrorCode), len(result.Records), test.want)
		}
		if test.want == nil && (got.LeaderRecoveryState == recovering) != test.recovering {
			t.Errorf("%s: recovery state %d", name, got.LeaderRecoveryState)
		}
	}
}

func TestAlterPartition_FromAnUnregisteredBroker(t *testing.T) {
	m := withPartition(t, Partition{ISR: brokers(1), Leader: 1})
	result := planned(t, m, AlterPartition(&kmsg.AlterPartitionRequest{BrokerID: 9}))
	if got := result.Response.(*kmsg.AlterPartitionResponse).ErrorCode; got != kerr.StaleBrokerEpoch.Code {
		t.Error(code(got))
	}
}

func TestAlterPartition_AReplicaInAFailedDirectory(t *testing.T) {
	for name, test := range map[string]struct {
		isr      []BrokerID
		resigned bool
		want     *kerr.Error
	}{
		"cannot join":                     {isr: brokers(1), want: kerr.IneligibleReplica},
		"does not keep another from it":   {isr: brokers(1, 2)},
		"is not one that only steps down": {isr: brokers(1), resigned: true},
	} {
		m := withPartition(t, Partition{ISR: test.isr, Leader: 1}, 2)
		if test.resigned {
			topic, _ := m.next.topicByID(testID('t', 1))
			topic.Partitions[0].Directories[1] = DirectoryLost
		}
		result := planned(t, m, AlterPartition(proposal(m, func(p *proposed) { p.NewISR = []int32{1, 2, 3} })))
		if got := result.Response.(*kmsg.AlterPartitionResponse).Topics[0].Partitions[0].ErrorCode; kerr.TypedErrorForCode(got) != test.want {
			t.Errorf("%s: %s, want %v", name, code(got), test.want)
		}
	}
}
