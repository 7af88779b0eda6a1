package api

import (
	"cmp"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/api/pipeline"
	"sluice/broker/coordinator/machine"
	"sluice/internal/auth/acl"
	"sluice/protocol/record"
)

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

// requireTxnGroup checks the right to commit a group's offsets in a transaction.
func requireTxnGroup(c *pipeline.Context, transactionalID, groupID string) error {
	return cmp.Or(c.Require(acl.Write, acl.TransactionalID, transactionalID), c.Require(acl.Read, acl.Group, groupID))
}
