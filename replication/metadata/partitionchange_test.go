package metadata

import (
	"slices"
	"strings"
	"testing"

	"sluice/protocol/logrecord"
)

func brokers(ids ...BrokerID) []BrokerID { return ids }

// Each case is a partition, the ISR that it is to get, and the brokers that may lead. Unless it says
// otherwise, the replicas are 0, 1 and 2, min.insync.replicas is 2, and the ELR is on.
func TestPartitionChange(t *testing.T) {
	const none = NoBroker
	for name, test := range map[string]struct {
		p          Partition
		isr, alive []BrokerID
		election   election
		withoutELR bool
		want       string
	}{
		"an unclean leader is the whole ISR, and ends the ELR": {
			p: Partition{Leader: 1, ISR: brokers(1)}, alive: brokers(2), election: electUnclean,
			want: "ISR=[2] Leader=2 LeaderRecoveryState=1",
		},
		"the return of the last leader needs no recovery": {
			p: Partition{Leader: none, LastKnownELR: brokers(2)}, alive: brokers(1, 2), election: electUnclean,
			want: "ISR=[2] Leader=2 LastKnownELR=[]",
		},
		"another leader in its place does": {
			p: Partition{Leader: none, LastKnownELR: brokers(2)}, alive: brokers(1), election: electUnclean,
			want: "ISR=[1] Leader=1 LeaderRecoveryState=1 LastKnownELR=[]",
		},
		"a partition that recovers already stays so": {
			p: Partition{Leader: 1, ISR: brokers(1), Recovering: true}, alive: brokers(2), election: electUnclean,
			want: "ISR=[2] Leader=2",
		},
		"the ELR does not lead while there is an ISR": {
			p: Partition{Leader: none, ISR: brokers(1), ELR: brokers(2)}, isr: brokers(1), alive: brokers(2),
		},
		"the last leader does not lead while there is an ISR": {
			p: Partition{Leader: none, ISR: brokers(1), LastKnownELR: brokers(2)}, isr: brokers(1), alive: brokers(2),
		},
		"the last leader does not lead while there is an ELR": {
			p: Partition{Leader: none, ELR: brokers(1), LastKnownELR: brokers(2)}, alive: brokers(2),
		},
		"broker 0 ends the record of the last leader": {
			p: Partition{Leader: none, ELR: brokers(0), LastKnownELR: brokers(2)}, alive: brokers(0),
			want: "ISR=[0] Leader=0 EligibleLeaderReplicas=[] LastKnownELR=[]",
		},
		"a recorded last leader is not replaced": {
			p: Partition{Leader: 1, ISR: brokers(1), LastKnownELR: brokers(2)}, isr: brokers(1),
			want: "Leader=-1",
		},
		"without the feature, neither the last leader nor a former ISR member leads": {
			p: Partition{Leader: none, ISR: brokers(1), LastKnownELR: brokers(2)}, alive: brokers(1, 2), withoutELR: true,
		},
		"without the feature, an old ELR is cleared": {
			p: Partition{Leader: 1, ISR: brokers(1), ELR: brokers(2)}, isr: brokers(1), alive: brokers(1), withoutELR: true,
			want: "EligibleLeaderReplicas=[]",
		},
		"an added replica completes a reassignment": {
			p: Partition{Leader: 0, ISR: brokers(0, 2), Adding: brokers(2)}, isr: brokers(0, 2), alive: brokers(0),
			want: "AddingReplicas=[]",
		},
		"a replaced replica does not wait for the others": {
			p: Partition{Leader: 2, ISR: brokers(2), Adding: brokers(2), Removing: brokers(0)}, isr: brokers(2), alive: brokers(2),
			want: "Leader=2 Replicas=[1 2] RemovingReplicas=[] AddingReplicas=[]",
		},
		"a lower replication factor waits for all that stay": {
			p: Partition{Leader: 0, ISR: brokers(0, 1), Removing: brokers(0)}, isr: brokers(0, 1), alive: brokers(0, 1),
		},
		"a reassignment does not remove every replica": {
			p: Partition{Leader: 0, ISR: brokers(0, 1), Removing: brokers(0, 1, 2)}, isr: brokers(0, 1), alive: brokers(0),
		},
	} {
		p := test.p
		p.Replicas = brokers(0, 1, 2)
		b := partitionChange{
			partition: p, minISR: 2, elrEnabled: !test.withoutELR, election: test.election, uncleanlyShutDown: NoBroker,
			isr: test.isr, replicas: p.Replicas, adding: p.Adding, removing: p.Removing, elr: p.ELR, recovering: p.Recovering,
			mayLead: func(id BrokerID) bool { return slices.Contains(test.alive, id) },
		}
		got := ""
		if r := b.build(); r != nil {
			got = strings.TrimPrefix(printRecord(r), "PartitionChange PartitionID=0 ")
		}
		if got != test.want {
			t.Errorf("%s: %q, want %q", name, got, test.want)
		}
	}
}

func TestPartitionChange_KeepsTheReplicasIfItHasNone(t *testing.T) {
	b := partitionChange{partition: Partition{Leader: NoBroker, Replicas: brokers(1)}, election: electPreferred}
	if r := b.build(); r.Replicas != nil {
		t.Error(printRecord(r))
	}
}

func TestPartitionChange_AnyListIsAChange(t *testing.T) {
	r := logrecord.NewPartitionChangeRecord()
	for i, list := range []*[]int32{&r.ISR, &r.EligibleLeaderReplicas, &r.LastKnownELR, &r.Replicas, &r.RemovingReplicas, &r.AddingReplicas} {
		*list = []int32{}
		if noChange(r) {
			t.Errorf("emptying list %d is no change", i)
		}
		*list = nil
	}
}

// An older node cannot read a record with directories.
func TestPartitionRecords_DirectoriesNeedTheirMetadataVersion(t *testing.T) {
	for level, want := range map[int16]bool{levelDirectories - 1: false, levelDirectories: true} {
		m := newACLMachine(t, level)
		created := m.newPartition(testID('t', 1), 0, brokers(1), brokers(1))
		b := m.newPartitionChange(&Topic{Partitions: []Partition{{Leader: NoBroker}}}, 0, func(Partition, BrokerID) bool { return false })
		b.replicas = brokers(1)
		if changed := b.build(); (created.Directories != nil) != want || (changed.Directories != nil) != want {
			t.Errorf("level %d: %s, then %s", level, printRecord(created), printRecord(changed))
		}
	}
}
