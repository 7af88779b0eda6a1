package broker_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/machine"
	"sluice/broker/coordinator/txn"
	"sluice/broker/internal/txnflow"
)

// An isolated coordinator does not learn that it has been replaced, and clients still reach it. It
// must not fail a producer whose transactions have continued on the new coordinator.
func TestTransactions_DeposedCoordinator(t *testing.T) {
	inLab(t, 3, func(l lab) {
		const id, deposed = "id", 3
		// Each request to the deposed coordinator waits for its write to time out.
		const patience = 15 * time.Minute
		ctx, cancel := context.WithTimeout(l.Context(), patience)
		defer cancel()
		l.ctx = ctx
		cl := l.client(kgo.TransactionalID(id), kgo.TransactionTimeout(patience), kgo.RetryTimeout(patience),
			kgo.RequestTimeoutOverhead(2*txnflow.CommitTimeout))
		commit := func(value string) {
			l.Helper()
			l.ok(cl.BeginTransaction())
			l.send(cl, kgo.StringRecord(value))
			l.ok(cl.EndTransaction(l.ctx, kgo.TryCommit))
		}
		commit("a")
		l.ok(l.MoveLeader(l.ctx, "t", 0, 1))
		l.ok(l.MoveLeader(l.ctx, txn.Topic, machine.PartitionFor(id, 2), deposed))
		commit("b")

		// The partition's leader opens this transaction on the new coordinator, but the producer
		// sends EndTxn to the one it has cached.
		l.ok(l.IsolateNode(l.ctx, deposed))
		commit("c")

		// The deposed coordinator has not seen the epoch that this commit assigned.
		producer, epoch, err := cl.ProducerID(l.ctx)
		l.ok(err)
		wantRetry := func(what string, code int16) {
			l.Helper()
			l.want(what, kerr.ErrorForCode(code), kerr.CoordinatorNotAvailable.Error())
		}
		node := cl.SeedBrokers()[deposed-1] // the metadata may no longer list it
		ended, err := (&kmsg.EndTxnRequest{TransactionalID: id, ProducerID: producer, ProducerEpoch: epoch}).RequestWith(l.ctx, node)
		l.ok(err)
		wantRetry("EndTxn", ended.ErrorCode)
		recovered, err := (&kmsg.InitProducerIDRequest{
			TransactionalID: new(id), TransactionTimeoutMillis: 60_000, ProducerID: producer, ProducerEpoch: epoch,
		}).RequestWith(l.ctx, node)
		l.ok(err)
		wantRetry("InitProducerId", recovered.ErrorCode)
		for _, verifyOnly := range []bool{false, true} {
			added, err := (&kmsg.AddPartitionsToTxnRequest{Transactions: []kmsg.AddPartitionsToTxnRequestTransaction{{
				TransactionalID: id, ProducerID: producer, ProducerEpoch: epoch, VerifyOnly: verifyOnly,
				Topics: []kmsg.AddPartitionsToTxnRequestTransactionTopic{{Topic: "t", Partitions: []int32{0}}},
			}}}).RequestWith(l.ctx, node)
			l.ok(err)
			wantRetry(fmt.Sprint("AddPartitionsToTxn, verify only: ", verifyOnly), added.Transactions[0].Topics[0].Partitions[0].ErrorCode)
		}

		l.ok(l.HealNode(l.ctx, deposed))
		commit("d")
	})
}
