package txnflow

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/broker/backend"
	"sluice/internal/contract/losswire"
	"sluice/protocol/record"
)

// CheckedWriter writes the coordinators' markers. It adds to a MarkerWriter what package afterloss needs.
type CheckedWriter struct {
	*MarkerWriter
	Checks backend.ProducerChecks // may be nil
}

// Write is MarkerWriter.Write, and also passes done the result of position.
func (w CheckedWriter) Write(m *Marker, topic string, index int32, done func(at *losswire.Marker, err error)) {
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
//
// Before transaction version 2, a producer's transactions share an epoch, and no batch or marker says which
// one it belongs to. So the coordinator remembers where its markers went. A leader whose log has lost
// one can then tell that transaction from the producer's next.
func position(replica backend.Replica, index int32, m *Marker) *losswire.Marker {
	if m.TransactionVersion >= record.TransactionsV2 {
		return nil
	}
	open, end, leaderEpoch, err := replica.OpenTransaction(m.Producer.ID, m.Producer.Epoch, record.NoSequence)
	if err != nil || !open {
		return nil
	}
	return &losswire.Marker{Topic: replica.TopicID(), Partition: index, LeaderEpoch: leaderEpoch, Offset: end}
}

// positionTag is "SLM", on a partition of a WriteTxnMarkers response. Kafka and release 0.8 ignore it.
const positionTag = 0x534c4d

// PutPosition adds a marker's position, unless it is nil, to its partition of a response.
func PutPosition(tags *kmsg.Tags, at *losswire.Marker) {
	if at != nil {
		tags.Set(positionTag, kbin.AppendInt64(kbin.AppendInt32(kbin.AppendUuid(nil, at.Topic), int32(at.LeaderEpoch)), at.Offset))
	}
}

// getPosition is the inverse of PutPosition. It returns nil for a malformed field.
func getPosition(tags *kmsg.Tags, index int32) (at *losswire.Marker) {
	tags.Each(func(tag uint32, value []byte) {
		r := kbin.Reader{Src: value}
		m := losswire.Marker{Topic: r.Uuid(), Partition: index, LeaderEpoch: record.LeaderEpoch(r.Int32()), Offset: r.Int64()}
		if tag == positionTag && r.Ok() {
			at = &m
		}
	})
	return at
}
