package txn

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/coordinator/machine"
)

// ConfirmRejection returns the effects that must commit before err is returned to producer p. err
// may be nil.
//
// A deposed coordinator serves requests until it applies the leader change. Meanwhile the producer
// may have opened a transaction or received an epoch on the new coordinator, so a valid request
// looks invalid here. The effects rewrite the unchanged state, which only the current coordinator
// can commit; a deposed one returns a retriable error instead.
func (m *Machine) ConfirmRejection(transactionalID string, p machine.Producer, err error) machine.Effects {
	t := m.transactions[transactionalID]
	rejection, _ := errors.AsType[*kerr.Error](err)
	switch {
	case rejection == nil || rejection.Retriable || rejection == kerr.ConcurrentTransactions:
		return machine.Effects{}
	case t == nil:
		return machine.Effects{} // no state to rewrite
	case p.ID == t.producerID && p.Epoch < t.epoch:
		return machine.Effects{} // epochs only increase, so newer state would reject p too
	}
	return machine.Effects{Records: []machine.Record{m.record(t.id, t.state)}, Live: true}
}
