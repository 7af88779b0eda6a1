package txn

import (
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/ext/losswire"
	"sluice/protocol/record"
)

// An EndRequest commits or aborts a producer's transaction.
type EndRequest struct {
	TransactionalID string
	Producer        machine.Producer
	Commit          bool
	// TransactionVersion is the client's. From record.TransactionsV2, the response carries its next
	// epoch.
	TransactionVersion int16
	NewProducerID      record.ProducerID // an unused id, or record.NoProducerID; see ErrNeedProducerID
}

// EndTxn commits or aborts the producer's transaction. Unless it returns an error, token gets an
// Outcome once the decision is committed and the markers are written or markerWaitMs has passed.
func (m *Machine) EndTxn(nowMs int64, req EndRequest, token machine.Token) (machine.Effects, error) {
	t := m.transactions[req.TransactionalID]
	if t == nil {
		return machine.Effects{}, kerr.InvalidProducerIDMapping
	}
	var next *state
	var err error
	if req.TransactionVersion >= record.TransactionsV2 {
		next, err = t.endV2(nowMs, req)
	} else {
		next, err = t.endV1(nowMs, req)
	}
	switch {
	case err != nil:
		return m.ConfirmRejection(t.id, req.Producer, err), err
	case next == nil: // retry of a completed request
		return machine.Effects{Answers: []machine.Answer{{Token: token, Response: Outcome{Producer: t.identity()}}}}, nil
	}
	t.inherited = false
	return m.decide(t.id, next, &completion{token: token, outcome: Outcome{Producer: next.completed(nowMs).identity()}}), nil
}

// endV1 returns the prepared state for a client before version 2, or nil for a retry.
func (t *transaction) endV1(nowMs int64, req EndRequest) (*state, error) {
	// Flink commits with version 2, and repeats that commit with version 1 when it restores a checkpoint.
	// It takes an error for a loss. Without the version, the commit could be that of a successor.
	repeatsV2 := req.Commit && t.clientTransactionVersion >= record.TransactionsV2 && t.follows(req.Producer)
	switch {
	case repeatsV2 && t.status == CompleteCommit:
		return nil, nil
	case repeatsV2 && t.status == PrepareCommit:
		return nil, kerr.ConcurrentTransactions
	case t.producerID != req.Producer.ID:
		return nil, kerr.InvalidProducerIDMapping
	case t.epoch != req.Producer.Epoch:
		// A replaced producer would otherwise end its successor's transaction.
		return nil, kerr.ProducerFenced
	case t.status.prepared():
		return nil, kerr.ConcurrentTransactions
	case t.status == Ongoing:
		next := t.decided(nowMs, req.Commit)
		next.clientTransactionVersion = 0
		next.nextProducerID = record.NoProducerID
		if req.Commit {
			next.positions = losswire.AppendPositions(nil, t.starts...)
		}
		return next, nil
	case t.status.completedAs(req.Commit):
		// The response was lost. An error would tell the client that its transaction has failed.
		return nil, nil
	}
	return nil, kerr.InvalidTxnState
}

// endV2 returns the prepared state for a version 2 client, or nil for a retry. Each EndTxn bumps
// the epoch, which distinguishes a retry from the next request.
//
//	                in the current epoch          in the epoch before
//	status          commit             abort      commit           abort
//	Empty           INVALID_TXN_STATE  prepared   PRODUCER_FENCED  PRODUCER_FENCED
//	Ongoing         prepared           prepared   PRODUCER_FENCED  PRODUCER_FENCED
//	CompleteCommit  INVALID_TXN_STATE  prepared   nil              INVALID_TXN_STATE
//	CompleteAbort   INVALID_TXN_STATE  prepared   PRODUCER_FENCED  nil
func (t *transaction) endV2(nowMs int64, req EndRequest) (*state, error) {
	inEpochBefore := t.follows(req.Producer)
	// Once the next transaction is Ongoing, a delayed copy of the request would end that one.
	isRetry := inEpochBefore && (t.status == CompleteCommit || t.status == CompleteAbort)
	switch {
	case t.status.prepared():
		// Some partitions may have their marker, so the decision must stand.
		return nil, kerr.ConcurrentTransactions
	case t.producerID != req.Producer.ID && !inEpochBefore:
		return nil, kerr.InvalidProducerIDMapping
	case t.epoch != req.Producer.Epoch && !isRetry:
		return nil, kerr.ProducerFenced
	case t.status == Ongoing:
		return t.endAndBump(nowMs, req.Commit, req.NewProducerID)
	case isRetry && t.status.completedAs(req.Commit):
		return nil, nil
	case isRetry && t.status == CompleteAbort:
		// The coordinator has aborted the transaction, as after a timeout. Clients recover from this
		// error, but INVALID_TXN_STATE is fatal to them.
		return nil, kerr.ProducerFenced
	case isRetry || req.Commit:
		return nil, kerr.InvalidTxnState
	}
	// The client aborts a transaction that never reached the coordinator. The bump fences requests
	// in flight.
	next, err := t.endAndBump(nowMs, false, req.NewProducerID)
	if err == nil {
		next.startMs = nowMs
		next.partitions = nil
	}
	return next, err
}

// follows reports whether the current epoch is the one after p's. After the last usable epoch comes
// epoch 0 of a new producer id.
func (s *state) follows(p machine.Producer) bool {
	rotated := s.prevProducerID == p.ID && p.Epoch == lastUsableEpoch && s.epoch == 0
	return rotated || s.producerID == p.ID && int32(s.epoch) == int32(p.Epoch)+1
}

func (t *transaction) decided(nowMs int64, commit bool) *state {
	next := t.change()
	next.updatedMs = nowMs
	next.status = PrepareAbort
	if commit {
		next.status = PrepareCommit
	}
	return next
}

// endAndBump returns the prepared state with the next epoch, and a new producer id if epochs are
// exhausted. The markers carry that epoch, so each log then refuses the transaction's late batches.
func (t *transaction) endAndBump(nowMs int64, commit bool, newProducerID record.ProducerID) (*state, error) {
	next := t.decided(nowMs, commit)
	next.nextProducerID = record.NoProducerID
	if t.exhausted() {
		if newProducerID < 0 {
			return nil, ErrNeedProducerID
		}
		next.nextProducerID = newProducerID
	}
	if t.epoch < math.MaxInt16 {
		next.epoch++
	}
	next.lastEpoch = t.epoch
	next.clientTransactionVersion = record.TransactionsV2
	return next, nil
}

// fence returns the state that aborts an open transaction and fences its producer. The producer
// does not know of the abort. In the same epoch it would go on, and commit only its later records.
func (m *Machine) fence(nowMs int64, t *transaction, newProducerID record.ProducerID) (*state, error) {
	if m.config().TransactionVersion >= record.TransactionsV2 {
		return t.endAndBump(nowMs, false, newProducerID)
	}
	next := t.decided(nowMs, false)
	if t.epoch < math.MaxInt16 {
		next.epoch++
	}
	next.lastEpoch = record.NoProducerEpoch
	next.clientTransactionVersion = 0
	next.nextProducerID = record.NoProducerID
	return next, nil
}
