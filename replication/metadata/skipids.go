package metadata

// The beginning of an ID epoch (package idepoch).

import (
	"slices"

	"sluice/protocol/ext/idepoch"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/logrecord"
)

// SkipLostProducerIDs passes over the producer and schema IDs that a lost end of the log may have allocated.
// Their producers can still be running, and a second producer with the same id would have its records
// dropped as duplicates. It has no response.
func SkipLostProducerIDs() Op {
	return func(m *Machine, _ int64) (Result, error) {
		return Result{Records: m.skipIDs(m.next.nextProducerID)}, nil
	}
}

// SkipProducerIDsOfDowntime passes the producer IDs that the cluster may have issued in the last downMs, if
// its disks are from a backup. It has no response.
func SkipProducerIDsOfDowntime(downMs int64) Op {
	return func(m *Machine, _ int64) (Result, error) {
		return Result{Records: m.continueIDsAt(idepoch.AfterDowntime(m.next.nextProducerID, downMs))}, nil
	}
}

// skipIDs returns the record that begins the epoch after that of a producer ID, unless it has begun.
func (m *Machine) skipIDs(highest int64) []logrecord.ClusterRecord {
	return m.continueIDsAt(idepoch.NextProducerID(highest))
}

func (m *Machine) continueIDsAt(nextProducerID int64) []logrecord.ClusterRecord {
	record := logrecord.NewProducerIDsRecord()
	record.BrokerID = int32(m.settings.NodeID)
	record.NextProducerID = nextProducerID
	if record.NextProducerID <= m.next.nextProducerID {
		return nil
	}
	return []logrecord.ClusterRecord{record}
}

// skipIDsIfSchemasLost begins an epoch if an operation's records let _schemas continue without committed
// records. That comes first, so that no broker sees the new leader in the old epoch.
func (m *Machine) skipIDsIfSchemasLost(records []logrecord.ClusterRecord) []logrecord.ClusterRecord {
	t, exists := m.next.topic(owntopic.Schemas)
	if !exists {
		return records
	}
	registering := NoBroker
	for _, r := range records {
		if registration, is := r.(*logrecord.RegisterBrokerRecord); is {
			registering = BrokerID(registration.BrokerID)
		}
	}
	loses := func(r logrecord.ClusterRecord) bool {
		change, is := r.(*logrecord.PartitionChangeRecord)
		return is && change.TopicID == t.ID && change.PartitionID == 0 && t.Partitions[0].mayLoseRecords(change, registering)
	}
	if !slices.ContainsFunc(records, loses) {
		return records
	}
	return append(m.skipIDs(m.next.nextProducerID), records...)
}

// mayLoseRecords reports whether a change lets a replica lead that may lack committed records. registering is
// the broker whose registration causes the change, or NoBroker.
func (p *Partition) mayLoseRecords(change *logrecord.PartitionChangeRecord, registering BrokerID) bool {
	complete := slices.Concat(p.ISR, p.ELR)
	// The return of the last leader after a crash without a broker epoch counts as unclean too, but schema
	// IDs must stay consecutive. If its log has lost records, that broker asks for an epoch itself.
	// The last eligible replica may report its own crash in this operation. If it still counted, the order in
	// which crashed brokers return would decide whether an epoch begins.
	if len(without(complete, registering)) == 0 && len(p.LastKnownELR) == 1 {
		complete = append(complete, p.LastKnownELR[0])
	}
	if leader := BrokerID(change.Leader); leader >= 0 && !slices.Contains(complete, leader) {
		return true
	}
	// While a partition has a leader, a new disk is filled from there.
	if p.Leader != NoBroker || change.Replicas != nil || len(change.Directories) != len(p.Directories) {
		return false
	}
	for i, old := range p.Directories {
		replaced := change.Directories[i] != old && old != DirectoryUnassigned && old != DirectoryMigrating
		if replaced && slices.Contains(complete, p.Replicas[i]) {
			return true
		}
	}
	return false
}
