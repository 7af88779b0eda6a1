package metadata

import (
	"testing"

	"sluice/protocol/logrecord"
)

// A value is stored as it was sent, and brokers ignore the white space around it. The controller
// must read the same value, or its ELR would follow another minimum than the leader (KAFKA-20532).
func TestTopicConfigs_IgnoreWhiteSpace(t *testing.T) {
	m := NewMachine(Settings{MinInSyncReplicas: 1})
	two, yes := " 2\n", "\tTrue "
	for i, r := range []*logrecord.ConfigRecord{
		{ResourceType: int8(TopicResource), ResourceName: "t", Name: configMinInSyncReplicas, Value: &two},
		{ResourceType: int8(BrokerResource), Name: configUncleanElection, Value: &yes},
	} {
		if err := m.Replay(int64(i), r); err != nil {
			t.Fatal(err)
		}
	}
	if got := m.configuredMinimum("t", nil); got != 2 {
		t.Errorf("min.insync.replicas is %d", got)
	}
	if !m.uncleanElection("t") {
		t.Error("unclean.leader.election.enable is false")
	}
}
