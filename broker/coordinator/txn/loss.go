package txn

// This coordinator's log and a partition's log can each lose records that the other refers to. The
// partition's leader finds that out from what this file tells it; see package afterloss.

import (
	"slices"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/ext/losswire"
	"sluice/protocol/record"
)

// hindsight is what a transactional id remembers, in memory only, besides its current state.
type hindsight struct {
	// inherited is set by the load, and cleared by the next InitProducerID or EndTxn. Until then, the
	// producer may be ahead of the state.
	inherited bool
	// verified is set by the first InitProducerID after the load, whose epoch may have been issued before.
	// It collects the partitions that are opened to that epoch, and the next epoch clears it.
	verified *Partitions
	// loadedEpoch is set by the load, and cleared by the next epoch. reopened is nil until a transaction
	// begins in that epoch, and then collects the partitions that are opened to it.
	loadedEpoch bool
	reopened    *Partitions
	// committed and aborted identify the last transactions that have ended so, or are nil. Each is the
	// prepared state in transaction version 2, and before that the complete one. aborted also has the
	// markers of earlier aborts in other partitions.
	committed, aborted *state
	// starts has the latest position that each partition's leader has sent for the Ongoing transaction, and
	// is nil in any other status. Its commit stores them.
	starts []losswire.Position
}

// maxStarts is about as many positions as a record can store.
const maxStarts = 1024

// replay notes the change from one state to the next. from is nil for the first.
func (h *hindsight) replay(from, to *state) {
	if from != nil && from.identity() != to.identity() {
		h.verified = nil
		h.loadedEpoch = false
		h.reopened = nil
		if h.inherited && to.status == Empty {
			h.verified = new(Partitions)
			h.inherited = false
		}
	}
	if h.loadedEpoch && h.reopened == nil && from.status != Ongoing && to.status == Ongoing {
		h.reopened = new(Partitions)
	}
	if to.status != Ongoing {
		h.starts = nil
	}
	ended := to
	if len(to.positions) == 0 {
		if from == nil || !from.status.prepared() || from.clientTransactionVersion < record.TransactionsV2 {
			return
		}
		ended = from
	}
	switch to.status {
	case CompleteCommit:
		h.committed = ended
	case CompleteAbort:
		h.aborted = ended.withMarkersOf(h.aborted)
	}
}

// withMarkersOf adds the markers that an earlier abort, which may be nil, has in other partitions. If a log
// lost one of them, the producer's next commit there would include the aborted records.
func (s *state) withMarkersOf(earlier *state) *state {
	if earlier == nil || earlier.producerID != s.producerID {
		return s
	}
	covered := map[losswire.Position]bool{}
	for _, m := range losswire.ParsePositions(s.positions) {
		covered[losswire.Position{Topic: m.Topic, Partition: m.Partition}] = true
	}
	others := slices.DeleteFunc(losswire.ParsePositions(earlier.positions), func(m losswire.Position) bool {
		return covered[losswire.Position{Topic: m.Topic, Partition: m.Partition}]
	})
	merged := *s
	merged.positions = losswire.AppendPositions(slices.Clip(s.positions), others...)
	return &merged
}

// opened notes that a leader may now append the current epoch's batches to some partitions.
func (h *hindsight) opened(partitions Partitions) {
	for _, set := range []*Partitions{h.verified, h.reopened} {
		if set != nil && !set.containsAll(partitions) {
			*set = set.With(partitions...)
		}
	}
}

// StartsLocated records where the logs ended when their leaders asked VerifyPartition about a producer.
//
// If this log loses the end of a commit, its next coordinator writes the markers again. They would commit
// the producer's next transaction, unless a leader can tell that one by where the first began.
func (m *Machine) StartsLocated(transactionalID string, p machine.Producer, starts []losswire.Position) {
	t := m.transactions[transactionalID]
	if t == nil || t.identity() != p || t.status != Ongoing {
		return
	}
	for _, start := range starts {
		i := slices.IndexFunc(t.starts, func(s losswire.Position) bool { return s.Partition == start.Partition && s.Topic == start.Topic })
		switch {
		case i < 0 && len(t.starts) < maxStarts:
			t.starts = append(t.starts, start)
		// A delayed request can have the position of the previous transaction, and this one would then look
		// like its successor.
		case i >= 0 && start.Follows(t.starts[i]):
			t.starts[i] = start
		}
	}
}

// MarkersLocated records where an attempt has written markers. It precedes MarkersWritten.
func (m *Machine) MarkersLocated(transactionalID string, attempt uint64, markers []losswire.Position) {
	if t := m.transactions[transactionalID]; t != nil && t.completion != nil && t.completion.attempt == attempt {
		t.completion.located = losswire.AppendPositions(t.completion.located, markers...)
	}
}

// CheckProducers takes the highest epoch that a broker's partitions have of each producer, and returns
// those of the producers that this machine has.
//
// An epoch is issued only after its record is committed. So a partition with a higher epoch than the
// coordinator's proves that the log has lost records. The partition would refuse the next producers, and
// a zombie could have any of their epochs. The effects therefore use up the epochs of that producer ID,
// which fences all who have it, and gives the next producer a new one.
func (m *Machine) CheckProducers(highest map[record.ProducerID]record.ProducerEpoch) ([]losswire.Producer, machine.Effects) {
	var ids []string
	for id, t := range m.transactions {
		if _, asked := highest[t.producerID]; asked {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	var found []losswire.Producer
	effects := machine.Effects{Splittable: true}
	for _, id := range ids {
		t := *m.transactions[id]
		// A prepared transaction must keep the epoch of its markers. The leader asks again.
		if highest[t.producerID] > t.epoch && !t.exhausted() && !t.status.prepared() {
			t.state = t.usedUp()
			t.verified = nil
			effects.Records = append(effects.Records, m.record(id, t.state))
		}
		found = append(found, t.describeProducer())
	}
	return found, effects
}

// usedUp returns the state in the last epoch, which no producer has been given.
func (s *state) usedUp() *state {
	next := s.change()
	next.epoch = lastUsableEpoch
	next.lastEpoch = record.NoProducerEpoch
	return next
}

func (t *transaction) describeProducer() losswire.Producer {
	p := losswire.Producer{ID: t.producerID, Epoch: t.epoch, Unsure: t.inherited || t.clientTransactionVersion >= record.TransactionsV2}
	switch {
	case t.status == Ongoing:
		p.Ongoing = t.partitions.byName()
	case t.status.prepared():
		p.Ending = t.partitions.byName()
		p.Starts = losswire.ParsePositions(t.positions)
	}
	p.Restored = t.inherited && t.status == PrepareCommit && t.clientTransactionVersion < record.TransactionsV2
	if t.verified != nil {
		p.Verified = t.verified.byName()
	}
	if t.reopened != nil {
		p.Reopened = t.reopened.byName()
	}
	for _, s := range []*state{t.committed, t.aborted} {
		if s != nil && s.producerID == t.producerID {
			p.Ended = append(p.Ended, losswire.End{Commit: s == t.committed, Epoch: s.epoch - 1, Partitions: s.partitions.byName(), Markers: losswire.ParsePositions(s.positions)})
		}
	}
	return p
}

func (p Partitions) byName() losswire.Partitions {
	named := make(losswire.Partitions, len(p))
	for _, t := range p {
		named[t.Topic] = t.Partitions
	}
	return named
}
