package txn

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/machine"
	"sluice/internal/assert"
	"sluice/protocol/ext/losswire"
	"sluice/protocol/logrecord"
	"sluice/protocol/record"
)

// A stateRecord holds a transactional id's state, or nil for a tombstone.
type stateRecord struct {
	id      string
	state   *state
	version int16 // of the record's value
}

// record returns the record for s, versioned by the cluster's transaction.version.
func (m *Machine) record(id string, s *state) machine.Record {
	r := &stateRecord{id: id, state: s}
	if m.config().TransactionVersion >= 1 {
		r.version = 1
	}
	return r
}

func (r *stateRecord) AppendKey(dst []byte) []byte { return logrecord.AppendTransactionKey(dst, r.id) }

func (r *stateRecord) AppendValue(dst []byte) ([]byte, bool) {
	if r.state == nil {
		return dst, true
	}
	s := r.state
	v := kmsg.NewTxnMetadataValue()
	v.Version = r.version
	v.ProducerID, v.ProducerEpoch = int64(s.producerID), int16(s.epoch)
	v.PreviousProducerID, v.NextProducerID = int64(s.prevProducerID), int64(s.nextProducerID)
	v.ClientTransactionVersion = s.clientTransactionVersion
	v.TimeoutMillis = s.timeoutMs
	v.State = kmsg.TransactionState(s.status)
	v.StartTimestamp, v.LastUpdateTimestamp = s.startMs, s.updatedMs
	if s.status == Empty && s.lastEpoch != record.NoProducerEpoch {
		// Without it, the next coordinator fences a producer that retries InitProducerId.
		logrecord.SetLastProducerEpoch(&v, int16(s.lastEpoch))
	}
	if len(s.positions) > 0 {
		v.UnknownTags.Set(losswire.PositionsTag, s.positions)
	}
	if s.status != Empty { // the list is null for Empty
		v.Topics = make([]kmsg.TxnMetadataValueTopic, len(s.partitions))
		for i, t := range s.partitions {
			v.Topics[i].Topic, v.Topics[i].Partitions = t.Topic, t.Partitions
		}
	}
	return logrecord.AppendTransactionValue(dst, v), false
}

// Parse decodes a record of the log. The result holds no slice of key or value.
func (m *Machine) Parse(key, value []byte) (machine.Record, error) {
	k, err := logrecord.ParseTransactionKey(key)
	if err != nil {
		return nil, err
	}
	if !k.Known() {
		return nil, fmt.Errorf("%w: %d", machine.ErrUnknownRecord, k.Type)
	}
	r := &stateRecord{id: k.TransactionalID}
	if value == nil {
		return r, nil
	}
	v, err := logrecord.ParseTransactionValue(value)
	if err == nil {
		r.state, err = parseState(&v)
	}
	if err != nil {
		return nil, fmt.Errorf("transactional id %q: %w", k.TransactionalID, err)
	}
	r.version = v.Version
	return r, nil
}

// parseState converts and validates a record's state.
func parseState(v *kmsg.TxnMetadataValue) (*state, error) {
	s := &state{
		producerID: record.ProducerID(v.ProducerID), prevProducerID: record.ProducerID(v.PreviousProducerID), nextProducerID: record.ProducerID(v.NextProducerID),
		epoch: record.ProducerEpoch(v.ProducerEpoch), lastEpoch: record.NoProducerEpoch, clientTransactionVersion: v.ClientTransactionVersion,
		timeoutMs: v.TimeoutMillis, status: Status(v.State), startMs: v.StartTimestamp, updatedMs: v.LastUpdateTimestamp,
	}
	if s.status < Empty || s.status > CompleteAbort {
		return nil, fmt.Errorf("state %d, which is never written", v.State)
	}
	if s.producerID < 0 || s.epoch < 0 {
		return nil, fmt.Errorf("producer id %d, epoch %d", s.producerID, s.epoch)
	}
	if s.status == Empty {
		s.lastEpoch = record.ProducerEpoch(logrecord.LastProducerEpoch(v))
		return s, nil
	}
	if s.status != Ongoing && s.clientTransactionVersion >= record.TransactionsV2 {
		// Without it, the next coordinator fences a producer that recovers from a timeout.
		s.lastEpoch = s.epochBeforeEnd()
	}
	v.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == losswire.PositionsTag {
			s.positions = slices.Clone(value)
		}
	})
	topics := make([]TopicPartitions, len(v.Topics))
	for i, t := range v.Topics {
		topics[i] = TopicPartitions{Topic: t.Topic, Partitions: t.Partitions}
	}
	s.partitions = s.partitions.With(topics...)
	return s, nil
}

// epochBeforeEnd undoes the bump with which transaction version 2 has ended a transaction.
func (s *state) epochBeforeEnd() record.ProducerEpoch {
	if s.epoch == 0 { // of a new producer id
		return lastUsableEpoch
	}
	return s.epoch - 1
}

// Replay applies one record.
func (m *Machine) Replay(_ int64, _ machine.Producer, r machine.Record) {
	logged, ok := r.(*stateRecord)
	assert.That(ok, "replay of a %T", r)
	t := m.transactions[logged.id]
	if logged.state == nil {
		if t != nil {
			m.timers.Cancel(&t.timer)
			delete(m.transactions, logged.id)
			m.bytes -= idBytes + int64(len(logged.id))
		}
		return
	}
	if t == nil {
		t = &transaction{id: logged.id}
		t.timer.Value = t
		m.transactions[logged.id] = t
		m.bytes += idBytes + int64(len(logged.id))
	}
	wasOngoing := t.state != nil && t.status == Ongoing
	t.replay(t.state, logged.state)
	t.state = logged.state
	t.completion = nil
	switch {
	case t.status != Ongoing:
		m.timers.Cancel(&t.timer)
		t.timedOut = false
	case !wasOngoing:
		// Only this timer ends the transaction of a producer that never returns. It is set once,
		// because it may have moved with the clock since.
		m.timers.Schedule(&t.timer, m.deadlineMs(t.state)+1)
	}
}

// ReplayEndTxn does nothing: no transaction writes to the log of transactions.
func (m *Machine) ReplayEndTxn(machine.Producer, bool) {}
