package api

import (
	"cmp"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/coordinator/machine"
	"sluice/internal/auth/acl"
	"sluice/protocol/record"
)

// transactionVersionOf returns the transaction version that a request version implies. firstV2 is
// the API's first version with transaction version 2.
func transactionVersionOf(requestVersion, firstV2 int16) int16 {
	if requestVersion >= firstV2 {
		return record.TransactionsV2
	}
	return 0
}

// producerOf converts a request's producer id and epoch.
func producerOf(id int64, epoch int16) machine.Producer {
	return machine.Producer{ID: record.ProducerID(id), Epoch: record.ProducerEpoch(epoch)}
}

// unfenced replaces PRODUCER_FENCED for versions that predate it.
func unfenced(err error, knowsFenced bool) error {
	if !knowsFenced && errors.Is(err, kerr.ProducerFenced) {
		return kerr.InvalidProducerEpoch
	}
	return err
}

// joinError maps a coordinator error for a transactional write.
func joinError(err error, knowsAbortable bool) error {
	switch {
	case errors.Is(err, kerr.ProducerFenced):
		return kerr.InvalidProducerEpoch
	case errors.Is(err, kerr.TransactionAbortable) && !knowsAbortable:
		return kerr.InvalidTxnState
	}
	return err
}

// requireTxnGroup checks the right to commit a group's offsets in a transaction.
func (c *Context) requireTxnGroup(transactionalID, groupID string) error {
	return cmp.Or(c.require(acl.Write, acl.TransactionalID, transactionalID), c.require(acl.Read, acl.Group, groupID))
}
