package txnflow

import (
	"sluice/broker/backend"
	"sluice/protocol/ext/losswire"
	"sluice/protocol/record"
)

// CheckedWriter writes the coordinators' markers. It adds to a MarkerWriter what package afterloss needs.
type CheckedWriter struct {
	*MarkerWriter
	Checks backend.ProducerChecks // may be nil
}

// Write is MarkerWriter.Write, and also passes done the result of position.
func (w CheckedWriter) Write(m *Marker, topic string, index int32, done func(at *losswire.Position, err error)) {
	replica, err := w.Replicas.Get(topic, index)
	if err != nil {
		done(nil, backend.KafkaError(err))
		return
	}
	write := func(m *Marker) {
		at := position(replica, index, m)
		w.append(m, replica, topic, index, func(err error) { done(at, err) })
	}
	if !m.Commit || w.Checks == nil || !w.Checks.Unchecked(topic, index, m.Producer.ID) {
		write(m)
		return
	}
	// The open transaction may be an earlier one, whose abort marker the log has lost. The check covers
	// only a replica that leads already.
	if _, err := replica.EndOffsetForEpoch(record.NoLeaderEpoch, record.NoLeaderEpoch); err != nil {
		done(nil, backend.KafkaError(err))
		return
	}
	own := *m // the caller goes on to other partitions
	w.Checks.Await(func() { write(&own) })
}

// position returns where the log ends, if m is about to end a transaction of its own epoch there.
// A leader whose log has lost the marker can then tell that transaction from the producer's next.
func position(replica backend.Replica, index int32, m *Marker) *losswire.Position {
	if m.TransactionVersion >= record.TransactionsV2 {
		return nil
	}
	open, end, leaderEpoch, err := replica.OpenTransaction(m.Producer.ID, m.Producer.Epoch, record.NoSequence)
	if err != nil || !open {
		return nil
	}
	return &losswire.Position{Topic: replica.TopicID(), Partition: index, LeaderEpoch: leaderEpoch, Offset: end, Sequence: record.NoSequence}
}
