package metadata

import (
	"math"

	"sluice/protocol/logrecord"
)

// The operations in this file are part of the recovery from a lost quorum.

// DropLostReplicas removes a fenced broker whose disks are gone from the ELRs, as its registration
// after an unclean shutdown would. Its partitions then stop waiting for it. It has no response.
func DropLostReplicas(id BrokerID) Op {
	return func(m *Machine, _ int64) (Result, error) {
		return Result{Records: m.endIncarnation(id, false), Splittable: true}, nil
	}
}

// lostProducerIDBlocks is far more blocks than a cluster allocates while a voter lags.
const lostProducerIDBlocks = 1000

// SkipLostProducerIDs passes over the producer ids that a lost end of the log may have allocated.
// Their producers can still be running, and a second producer with the same id would have its records
// dropped as duplicates. It has no response.
func SkipLostProducerIDs() Op {
	return func(m *Machine, _ int64) (Result, error) {
		const skipped = lostProducerIDBlocks * producerIDBlock
		first := max(m.next.nextProducerID, 0)
		if first > math.MaxInt64-skipped {
			return Result{}, nil
		}
		record := logrecord.NewProducerIDsRecord()
		record.BrokerID, record.NextProducerID = int32(m.settings.NodeID), first+skipped
		return Result{Records: []logrecord.ClusterRecord{record}}, nil
	}
}
