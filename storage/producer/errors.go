package producer

import (
	"fmt"

	"sluice/protocol/record"
)

// OutOfOrderSequence rejects a batch that does not follow the producer's last one
// (OUT_OF_ORDER_SEQUENCE_NUMBER).
type OutOfOrderSequence struct {
	ProducerID   record.ProducerID
	Epoch        record.ProducerEpoch // of the refused batch
	Offset       int64                // that the batch would have had
	BaseSequence int32                // of the refused batch
	LastSequence int32                // the producer's last sequence, or record.NoSequence
	CurrentEpoch record.ProducerEpoch // the producer's epoch before this batch
}

func (e *OutOfOrderSequence) Error() string {
	if e.Epoch != e.CurrentEpoch {
		return fmt.Sprintf("producer %d began epoch %d with sequence %d at offset %d; a new epoch begins with 0 (last epoch %d)",
			e.ProducerID, e.Epoch, e.BaseSequence, e.Offset, e.CurrentEpoch)
	}
	return fmt.Sprintf("producer %d epoch %d sent sequence %d at offset %d after sequence %d", e.ProducerID, e.Epoch, e.BaseSequence, e.Offset, e.LastSequence)
}

// InvalidProducerEpoch rejects a batch from a fenced producer (INVALID_PRODUCER_EPOCH).
type InvalidProducerEpoch struct {
	ProducerID   record.ProducerID
	Epoch        record.ProducerEpoch // of the refused batch
	CurrentEpoch record.ProducerEpoch
	Offset       int64 // that the batch would have had
}

func (e *InvalidProducerEpoch) Error() string {
	return fmt.Sprintf("producer %d at offset %d has epoch %d, the last seen is %d", e.ProducerID, e.Offset, e.Epoch, e.CurrentEpoch)
}

// InvalidTxnState is Kafka's INVALID_TXN_STATE (48). It rejects a non-transactional batch during an
// open transaction, or a transactional one that the coordinator has not verified.
type InvalidTxnState struct {
	ProducerID record.ProducerID
	Offset     int64 // that the batch would have had
	Unverified bool  // verification failed
}

func (e *InvalidTxnState) Error() string {
	if e.Unverified {
		return fmt.Sprintf("producer %d sent a transactional batch at offset %d, but the partition is not verified as part of its transaction", e.ProducerID, e.Offset)
	}
	return fmt.Sprintf("producer %d has an open transaction and sent a batch outside it at offset %d", e.ProducerID, e.Offset)
}

// CoordinatorFenced rejects a marker from a former transaction coordinator
// (TRANSACTION_COORDINATOR_FENCED).
type CoordinatorFenced struct {
	ProducerID   record.ProducerID
	Offset       int64 // that the marker would have had
	Epoch        int32 // coordinator epoch of the refused marker
	CurrentEpoch int32
}

func (e *CoordinatorFenced) Error() string {
	return fmt.Sprintf("marker for producer %d at offset %d has coordinator epoch %d, the last seen is %d", e.ProducerID, e.Offset, e.Epoch, e.CurrentEpoch)
}
