package metadata

import (
	"sluice/protocol/logrecord"
	"sluice/replication/internal/btree"
)

// A leaderChange is a broker event that affects many partitions. Unused fields are NoBroker.
type leaderChange struct {
	remove  BrokerID // leaves all ISRs
	add     BrokerID // treated as active before its registration is updated
	unclean BrokerID // leaves all ISRs, and may have lost records
	// unregistered is the broker of remove, if it leaves the cluster.
	unregistered *Broker
}

// leaderChanges returns the partition changes for an event, ordered by topic name and partition.
func (m *Machine) leaderChanges(c leaderChange, concerns func(Partition) bool) []logrecord.ClusterRecord {
	return m.leaderChangesOf(c, func(t *Topic, index int32) bool { return concerns(t.Partitions[index]) })
}

func (m *Machine) leaderChangesOf(c leaderChange, concerns func(t *Topic, index int32) bool) []logrecord.ClusterRecord {
	alive := func(id BrokerID) bool {
		return id != c.remove && id != c.unclean && (id == c.add || m.next.active(id))
	}
	mayLead := m.mayLead(alive)
	var records []logrecord.ClusterRecord
	for t := range btree.Values(m.next.topics) {
		for i := range t.Partitions {
			if !concerns(t, int32(i)) {
				continue
			}
			b := m.newPartitionChange(t, int32(i), mayLead)
			if m.uncleanElection(t.Name) {
				b.election = electUnclean
			}
			b.uncleanlyShutDown = c.unclean
			b.isr = without(t.Partitions[i].ISR, c.remove, c.unclean)
			if former := c.unregistered; former != nil {
				b.gone = append(b.gone, former.ID)
				if b.directories[former.ID] == DirectoryUnassigned && len(former.Directories) > 0 {
					b.directories[former.ID] = former.Directories[0] // or it would pass for a voter that has yet to start
				}
			}
			if r := b.build(); r != nil {
				records = append(records, r)
			}
		}
	}
	return records
}
