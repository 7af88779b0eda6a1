package txn

import (
	"math"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/record"
)

// Status is the state of a transactional id's current transaction.
type Status int8

// The statuses, numbered as in Kafka's records.
const (
	Empty          Status = iota // never had a transaction since its producer was initialized
	Ongoing                      // has partitions, and is neither committed nor aborted
	PrepareCommit                // decided: markers are being written
	PrepareAbort                 // decided: markers are being written
	CompleteCommit               // all markers are written
	CompleteAbort                // all markers are written
)

var statusNames = [...]string{"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort"}

// transientStatusNames are Kafka states that never appear but are valid in filters.
var transientStatusNames = [...]string{"Dead", "PrepareEpochFence"}

func (s Status) String() string { return statusNames[s] }

// prepared says that the outcome is fixed and markers are being written.
func (s Status) prepared() bool { return s == PrepareCommit || s == PrepareAbort }

// idle reports whether no transaction is in progress.
func (s Status) idle() bool { return s == Empty || s == CompleteCommit || s == CompleteAbort }

// completedAs reports whether the last transaction is complete, and had that outcome.
func (s Status) completedAs(commit bool) bool {
	if commit {
		return s == CompleteCommit
	}
	return s == CompleteAbort
}

// lastUsableEpoch is the last one that a producer may be given; the one above it is left to fence it.
const lastUsableEpoch = math.MaxInt16 - 1

// A state is the immutable content of a transactional id's record.
type state struct {
	producerID, prevProducerID record.ProducerID // prevProducerID is the one before the last change of state
	nextProducerID             record.ProducerID // assigned when this transaction completes, unless record.NoProducerID
	epoch                      record.ProducerEpoch
	lastEpoch                  record.ProducerEpoch // the same producer's previous epoch; recorded while Empty, else see parseState
	clientTransactionVersion   int16                // the client's, or the coordinator's if it aborted
	timeoutMs                  int32
	status                     Status
	partitions                 Partitions // those that need a marker; they only grow until the transaction is complete
	startMs, updatedMs         int64      // the timeout counts from startMs, and the id's expiry from updatedMs
	// positions is an encoded list, and nil from transaction version 2. In PrepareCommit it says where each log
	// ended before the transaction's first batch, and in a complete state before its marker.
	positions []byte
}

// exhausted says that the producer cannot be given another epoch.
func (s *state) exhausted() bool { return s.epoch >= lastUsableEpoch }

// change returns a copy to be changed into the next state.
func (s *state) change() *state {
	next := *s
	next.prevProducerID = s.producerID
	next.positions = nil
	return &next
}

// A transaction holds a transactional id's durable and in-memory state.
type transaction struct {
	id string
	*state
	timer      timer       // the timeout while Ongoing, otherwise the completion's next step
	timedOut   bool        // the timeout fired; startMs is unreliable after a clock change
	completion *completion // set once the decision is committed; the next record clears it
	hindsight
}

// identity is the producer as it is now.
func (s *state) identity() machine.Producer {
	return machine.Producer{ID: s.producerID, Epoch: s.epoch}
}
