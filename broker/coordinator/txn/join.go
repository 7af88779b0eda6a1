package txn

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/record"
)

// An AddRequest adds partitions to a producer's transaction, which begins with them if none is open.
type AddRequest struct {
	TransactionalID    string
	Producer           machine.Producer
	Partitions         []TopicPartitions
	TransactionVersion int16 // of the client
}

// AddPartitions adds partitions to the transaction. It is committed when the operation is.
func (m *Machine) AddPartitions(nowMs int64, req AddRequest) (machine.Effects, error) {
	t := m.transactions[req.TransactionalID]
	if err := t.check(req.Producer); err != nil {
		return m.ConfirmRejection(req.TransactionalID, req.Producer, err), err
	}
	if req.TransactionVersion >= record.TransactionsV2 { // the sender is a leader
		t.opened(req.Partitions)
		// Each transaction has its own epoch, so none can join the next. The set reopened would begin
		// after this request, lack its partitions, and make their next leader fence the producer.
		t.loadedEpoch = false
	}
	if t.status == Ongoing && t.partitions.containsAll(req.Partitions) {
		return machine.Effects{}, nil
	}
	next := t.change()
	// Only the first partitions set startMs. A coordinator that loads a compacted log has only the
	// last record, and would otherwise extend the timeout.
	if t.status != Ongoing {
		next.partitions, next.startMs = nil, nowMs
	}
	next.status, next.updatedMs, next.clientTransactionVersion = Ongoing, nowMs, req.TransactionVersion
	next.partitions = next.partitions.With(req.Partitions...)
	return machine.Effects{Records: []machine.Record{m.record(t.id, next)}}, nil
}

// check returns the error, if any, for a producer that changes its transaction. As in Kafka 4.4,
// CONCURRENT_TRANSACTIONS comes first, even for fenced producers: the caller may already use the
// producer id that completion assigns.
func (t *transaction) check(p machine.Producer) error {
	switch {
	case t == nil:
		return kerr.InvalidProducerIDMapping
	case t.status.prepared():
		// Going back to Ongoing would drop the decision, and the markers that are still due.
		return kerr.ConcurrentTransactions
	case t.producerID != p.ID:
		return kerr.InvalidProducerIDMapping
	case t.epoch != p.Epoch:
		return kerr.ProducerFenced
	}
	return nil
}

// VerifyPartition returns nil if the partition is in the producer's transaction,
// TRANSACTION_ABORTABLE if not, or the error that prevents the check. Before the caller responds
// with that error, it must commit the effects of ConfirmRejection.
func (m *Machine) VerifyPartition(transactionalID string, p machine.Producer, topic string, partition int32) error {
	t := m.transactions[transactionalID]
	switch {
	case t == nil || t.producerID != p.ID:
		return kerr.InvalidProducerIDMapping
	case t.epoch != p.Epoch:
		return kerr.ProducerFenced
	case t.status.prepared():
		return kerr.ConcurrentTransactions
	case t.status != Ongoing || !t.partitions.Contains(topic, partition):
		// No marker would follow the batch.
		return kerr.TransactionAbortable
	}
	t.opened(Partitions{{Topic: topic, Partitions: []int32{partition}}})
	return nil
}
