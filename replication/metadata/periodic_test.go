package metadata

import (
	"math"
	"testing"

	"sluice/protocol/logrecord"
)

func TestPeriodicTasks_NeedTwoBrokersAndAnInterval(t *testing.T) {
	m := withBroker(t, LatestMetadataVersion)
	m.periodicTask = []periodicTask{{}, {intervalMs: 5, nextMs: 5}}
	expect(t, "the next run with one broker", m.nextTaskMs(), int64(math.MaxInt64))
	expect(t, "the due task with one broker", m.dueTask(5), -1)
	replay(t, m, &logrecord.RegisterBrokerRecord{BrokerID: 2})
	expect(t, "the next run with two brokers", m.nextTaskMs(), 5)
	expect(t, "the due task with two brokers", m.dueTask(5), 1)
}

func TestPeriodicTasks_ConcernOnlySomePartitions(t *testing.T) {
	for name, test := range map[string]struct {
		p       Partition
		unclean bool
	}{
		"no replicas":                    {p: Partition{Replicas: []BrokerID{}, ISR: brokers(1)}},
		"led by the preferred replica":   {p: Partition{Replicas: brokers(4, 1), ISR: brokers(4, 1), Leader: 4}, unclean: true},
		"leaderless, without the config": {p: Partition{Replicas: brokers(4, 1), ISR: brokers(4), Leader: NoBroker}},
	} {
		m := withPartition(t, test.p)
		m.settings.UncleanLeaderElection = test.unclean
		expect(t, name+": preferred elections", len(m.balanceLeaders()), 0)
		expect(t, name+": unclean elections", len(m.electUncleanLeaders()), 0)
	}
}

func TestPeriodicTasks_GoOnAfterAFullBatch(t *testing.T) {
	m := ledBy(t, 2)
	for index := range int32(maxElectionsPerOp) {
		replay(t, m, m.newPartition(testID('t', 1), index+1, brokers(1, 2), brokers(2, 1)))
	}
	m.periodicTask[0].intervalMs = 5
	result := m.runTask(0, 100)
	expect(t, "elections", len(result.Records), maxElectionsPerOp)
	expect(t, "the next run", result.schedule.nextMs, 100)
}
