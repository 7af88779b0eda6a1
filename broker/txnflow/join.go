package txnflow

import (
	"cmp"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/machine"
	"sluice/broker/coordinator/txn"
	"sluice/protocol/ext/losswire"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
	"sluice/replication/metadata"
)

// Verification returns the check that the log must apply to a transactional batch. It is mandatory
// in transaction version 2, where the broker adds the partitions, and configurable before.
func (r *Router) Verification(transactionVersion int16, asOf int64) record.Verification {
	return record.Verification{
		Required: transactionVersion >= record.TransactionsV2 || r.Config().TransactionPartitionVerification, AsOf: asOf, TransactionVersion: transactionVersion,
	}
}

// Join adds partitions to a version 2 transaction, or verifies that they belong to an older one. An
// error passed to done applies to all partitions; otherwise each has its result in Err.
func (r *Router) Join(transactionalID string, p machine.Producer, partitions Participants, transactionVersion int16, done func(error)) {
	if transactionalID == "" {
		done(kerr.InvalidRequest)
		return
	}
	joined := func(err error) {
		for _, a := range partitions {
			if err != nil || a.Err != nil {
				r.JoinFailed(a.Topic)
			}
		}
		done(err)
	}
	if coordinator, remote := r.remoteCoordinator(transactionalID); remote {
		go func() { joined(r.joinRemote(coordinator, transactionalID, p, partitions, transactionVersion)) }()
		return
	}
	r.Submit(transactionalID, func(m *txn.Machine, nowMs int64) (machine.Effects, error) {
		if transactionVersion < record.TransactionsV2 {
			var rejection error
			for _, a := range partitions {
				a.Err = m.VerifyPartition(transactionalID, p, a.Topic, a.Partition)
				rejection = cmp.Or(rejection, a.Err)
			}
			m.StartsLocated(transactionalID, p, partitions.positions())
			// A rejection makes the client abort, so it must not come from a deposed coordinator.
			return m.ConfirmRejection(transactionalID, p, rejection), nil
		}
		return m.AddPartitions(nowMs, txn.AddRequest{TransactionalID: transactionalID, Producer: p, Partitions: partitions.byTopic(), TransactionVersion: transactionVersion})
	}, r.creatingTopic(joined))
}

// creatingTopic has __transaction_state created if its absence is why an operation has failed. A producer
// that has outlived its cluster's metadata sends no FindCoordinator, and would retry for ever. Only a
// coordinator may refuse it, because this broker's metadata may merely be behind.
func (r *Router) creatingTopic(done func(error)) func(error) {
	return func(err error) {
		if _, exists := r.Image().Topic(txn.Topic); exists || !errors.Is(err, kerr.NotCoordinator) {
			done(err)
			return
		}
		go func() { done(cmp.Or(r.CreateTopic(), err)) }()
	}
}

// remoteCoordinator returns the coordinator of a transactional ID if it is another broker.
func (r *Router) remoteCoordinator(transactionalID string) (metadata.BrokerID, bool) {
	if r.Peers() == nil {
		return metadata.NoBroker, false
	}
	return remoteLeader(r.Image(), r.NodeID, txn.Topic, r.partitionFor(transactionalID))
}

// joinRemote sends AddPartitionsToTxn to a remote coordinator and waits for the response.
func (r *Router) joinRemote(coordinator metadata.BrokerID, transactionalID string, p machine.Producer, partitions Participants, transactionVersion int16) error {
	request := kmsg.NewPtrAddPartitionsToTxnRequest()
	one := kmsg.NewAddPartitionsToTxnRequestTransaction()
	one.TransactionalID = transactionalID
	one.ProducerID = int64(p.ID)
	one.ProducerEpoch = int16(p.Epoch)
	// Before version 2, a late batch has the current epoch. Adding its partition would make it part of
	// the next transaction.
	one.VerifyOnly = transactionVersion < record.TransactionsV2
	for _, t := range partitions.byTopic() {
		one.Topics = append(one.Topics, kmsg.AddPartitionsToTxnRequestTransactionTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	losswire.PutPositions(&one.UnknownTags, partitions.positions()...)
	request.Transactions = append(request.Transactions, one)
	response, ok := requestPeer[*kmsg.AddPartitionsToTxnResponse](r.Peers(), coordinator, request)
	switch {
	case !ok:
		return kerr.CoordinatorNotAvailable
	case response.ErrorCode != 0:
		return kerr.ErrorForCode(response.ErrorCode)
	}
	// A partition that the response omits must not pass as verified: it may never get a marker.
	waiting := partitions.expectResults(kerr.CoordinatorNotAvailable)
	for _, t := range response.Transactions {
		for _, topic := range t.Topics {
			for _, partition := range topic.Partitions {
				err := kerr.ErrorForCode(partition.ErrorCode)
				if errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.OperationNotAttempted) {
					err = kerr.CoordinatorNotAvailable // the partitions exist, so the coordinator's metadata is stale
				}
				if p := waiting[topicpartition.Of(topic.Topic, partition.Partition)]; p != nil {
					p.Err = err
				}
			}
		}
	}
	if transactionVersion < record.TransactionsV2 {
		return nil
	}
	return partitions.takeError() // adding is all or nothing
}

// JoinWithRetry is Join with bounded retries while the producer's previous transaction is still
// completing, which version 2 hides from the client.
func (r *Router) JoinWithRetry(transactionalID string, p machine.Producer, partitions Participants, transactionVersion int16, done func(error)) {
	cfg := r.Config()
	deadlineMs := r.NowMs() + cfg.AddPartitionsToTxnRetryBackoffMaxMs
	var try func()
	try = func() {
		r.Join(transactionalID, p, partitions, transactionVersion, func(err error) {
			if transactionVersion >= record.TransactionsV2 && errors.Is(err, kerr.ConcurrentTransactions) && r.NowMs() < deadlineMs {
				r.Clock.AfterFunc(time.Duration(cfg.AddPartitionsToTxnRetryBackoffMs)*time.Millisecond, try)
				return
			}
			done(err)
		})
	}
	try()
}
