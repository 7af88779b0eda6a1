package producer

import (
	"errors"

	"sluice/protocol/record"
)

// ErrOvertakes rejects a batch under record.StartLater. The producer should retry it.
var ErrOvertakes = errors.New("an earlier batch of the producer must be appended first")

// CheckStart validates a client's batch against start, if the table does not know its producer.
func (t *Table) CheckStart(b record.Batch, start record.Start) error {
	switch {
	case !b.HasProducerID() || t.entryFor(b) != nil:
		return nil
	case start == record.StartLater:
		return ErrOvertakes
	case start == record.StartAtZero && t.end == 0 && b.BaseSequence() > 0:
		return &OutOfOrderSequence{
			ProducerID: b.ProducerID(), Epoch: b.ProducerEpoch(), BaseSequence: b.BaseSequence(),
			LastSequence: record.NoSequence, CurrentEpoch: b.ProducerEpoch(),
		}
	}
	return nil
}
