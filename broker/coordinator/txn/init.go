package txn

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/record"
)

// ErrNeedProducerID means that an operation needs an unused producer id. Nothing changed; retry
// with one.
var ErrNeedProducerID = errors.New("a new producer id is needed")

// An InitRequest is InitProducerId with a transactional id.
type InitRequest struct {
	TransactionalID string
	TimeoutMs       int32
	Current         *machine.Producer // the producer's existing id and epoch (KIP-360), or nil
	NewProducerID   record.ProducerID // an unused id, or record.NoProducerID; see ErrNeedProducerID
}

// An Outcome is the response to a delayed InitProducerID or EndTxn.
type Outcome struct {
	Producer machine.Producer // the id and epoch to use next
	Err      error            // a *kerr.Error, or nil
}

// InitProducerID fences earlier producers of the transactional id by bumping the epoch, or
// assigning a new producer id if epochs are exhausted. An open transaction is aborted first, and
// the caller then gets CONCURRENT_TRANSACTIONS. Unless it returns an error, token gets an Outcome.
func (m *Machine) InitProducerID(nowMs int64, req InitRequest, token machine.Token) (machine.Effects, error) {
	if req.TimeoutMs <= 0 || req.TimeoutMs > m.config().MaxTimeoutMs {
		return machine.Effects{}, kerr.InvalidTransactionTimeout
	}
	t := m.transactions[req.TransactionalID]
	if t == nil {
		return m.initNew(nowMs, req, token)
	}
	switch {
	case t.status.prepared():
		// The state Empty would drop the partitions that still need their markers.
		return machine.Effects{}, kerr.ConcurrentTransactions
	case req.Current != nil && !t.belongsTo(*req.Current):
		return m.ConfirmRejection(t.id, *req.Current, kerr.ProducerFenced), kerr.ProducerFenced
	case t.status == Ongoing && req.Current != nil && req.Current.Epoch < t.epoch:
		// The sender would be fenced after the abort too, and the current producer with it.
		return m.ConfirmRejection(t.id, *req.Current, kerr.ProducerFenced), kerr.ProducerFenced
	case t.status == Ongoing:
		// Without an abort, the new producer's first commit would include these records.
		next, err := m.fence(nowMs, t, req.NewProducerID)
		if err != nil {
			return machine.Effects{}, err
		}
		return m.decide(t.id, next, &completion{token: token, outcome: Outcome{Err: kerr.ConcurrentTransactions}}), nil
	}
	next, err := t.initialized(nowMs, req)
	switch {
	case err == nil:
		return m.given(t.id, next, token), nil
	case req.Current != nil:
		return m.ConfirmRejection(t.id, *req.Current, err), err
	}
	return machine.Effects{}, err
}

// belongsTo reports whether p has the current producer id, or the previous one because it missed
// the rotation at epoch exhaustion.
func (s *state) belongsTo(p machine.Producer) bool {
	missedRotation := p.ID == s.prevProducerID && p.Epoch >= lastUsableEpoch
	return p.ID == s.producerID || missedRotation
}

// initNew is InitProducerID for a transactional id that is new, or was forgotten.
func (m *Machine) initNew(nowMs int64, req InitRequest, token machine.Token) (machine.Effects, error) {
	if admit := m.config().Admit; admit != nil {
		if err := admit(); err != nil {
			return machine.Effects{}, err
		}
	}
	if req.NewProducerID < 0 {
		return machine.Effects{}, ErrNeedProducerID
	}
	return m.given(req.TransactionalID, &state{
		producerID: req.NewProducerID, prevProducerID: req.NewProducerID, nextProducerID: record.NoProducerID,
		epoch: 0, lastEpoch: record.NoProducerEpoch, timeoutMs: req.TimeoutMs, status: Empty, startMs: record.NoTimestamp, updatedMs: nowMs,
	}, token), nil
}

func (m *Machine) given(id string, next *state, token machine.Token) machine.Effects {
	return machine.Effects{
		Records: []machine.Record{m.record(id, next)},
		Answers: []machine.Answer{{Token: token, Response: Outcome{Producer: next.identity()}}},
	}
}

// initialized returns an idle transactional id's state for a new or recovering producer.
func (s *state) initialized(nowMs int64, req InitRequest) (*state, error) {
	next := s.change()
	next.status, next.partitions, next.startMs = Empty, nil, record.NoTimestamp
	next.timeoutMs, next.updatedMs = req.TimeoutMs, nowMs
	current := req.Current
	switch {
	case s.exhausted() && (current == nil || current.Epoch == s.epoch):
		if req.NewProducerID < 0 {
			return nil, ErrNeedProducerID
		}
		next.producerID, next.epoch, next.lastEpoch = req.NewProducerID, 0, record.NoProducerEpoch
		if current != nil {
			next.lastEpoch = s.epoch
		}
	case current == nil:
		next.epoch, next.lastEpoch = s.epoch+1, record.NoProducerEpoch
	case current.Epoch == s.epoch:
		next.epoch, next.lastEpoch = s.epoch+1, s.epoch
	case current.Epoch == s.lastEpoch:
		// A retry after a lost response gets the same epoch. If the lost response had a new producer
		// id, the next retry still comes with the previous one.
		next.prevProducerID = s.prevProducerID
	default:
		return nil, kerr.ProducerFenced
	}
	return next, nil
}
