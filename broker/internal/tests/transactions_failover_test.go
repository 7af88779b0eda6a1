package tests

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"sluice/broker/assembly/broker"
	"sluice/broker/coordinator/machine"
	"sluice/broker/coordinator/txn"
	"sluice/broker/txnflow"
	"sluice/protocol/record"
)

const (
	failoverID  = "id" // the transactional id
	deposedNode = 3
	// failoverTimeout allows for several requests that wait for the coordinator's write to time out.
	failoverTimeout = 15 * time.Minute
)

// failoverLab is a cluster in which deposedNode coordinates failoverID and leads t-1, and node 1
// leads t-0.
type failoverLab struct{ lab }

// inFailoverLab passes f a producer that has committed a transaction on deposedNode.
// With a failoverTimeoutMs of 0, an isolated node does not notice that it is cut off.
func inFailoverLab(t *testing.T, failoverTimeoutMs string, f func(l failoverLab, producer *kgo.Client)) {
	overrides := map[string]string{"offsets.topic.num.partitions": "2", "transaction.state.log.num.partitions": "2", "sluice.failover.timeout.ms": failoverTimeoutMs}
	inLabWith(t, 3, broker.Config{Overrides: overrides}, func(base lab) {
		l := failoverLab{base}
		ctx, cancel := context.WithTimeout(l.Context(), failoverTimeout)
		defer cancel()
		l.Ctx = ctx
		producer := l.producer()
		l.commit(producer) // creates the transaction state topic
		l.Must(l.Controls.MoveLeader(l.Ctx, "t", 0, 1))
		l.Must(l.Controls.MoveLeader(l.Ctx, "t", 1, deposedNode))
		l.Must(l.Controls.MoveLeader(l.Ctx, txn.Topic, machine.PartitionFor(failoverID, 2), deposedNode))
		l.commit(producer)
		// EndTxn returns before the last record commits. Isolating the node before then would make
		// every request time out behind that record, whatever the coordinator decided.
		admin := l.admin()
		l.Eventually("the transaction completes", func() bool {
			described, err := admin.DescribeTransactions(l.Ctx, failoverID)
			return err == nil && described[failoverID].State == "CompleteCommit"
		})
		f(l, producer)
	})
}

func (l failoverLab) producer() *kgo.Client {
	return l.Connect(kgo.TransactionalID(failoverID), kgo.TransactionTimeout(failoverTimeout), kgo.RetryTimeout(failoverTimeout),
		kgo.RequestTimeoutOverhead(2*txnflow.CommitTimeout))
}

func (l failoverLab) commit(producer *kgo.Client) {
	l.Helper()
	l.Must(producer.BeginTransaction())
	l.Produce(producer, kgo.StringRecord("value"))
	l.Must(producer.EndTransaction(l.Ctx, kgo.TryCommit))
}

// An isolated coordinator does not learn that it has been replaced, and clients still reach it. It
// must not fail a producer whose transactions have continued on the new coordinator.
func TestTransactions_DeposedCoordinator(t *testing.T) {
	t.Parallel()
	for _, failoverTimeoutMs := range []string{"0", "2000"} {
		inFailoverLab(t, failoverTimeoutMs, func(l failoverLab, producer *kgo.Client) {
			// The partition's leader opens this transaction on the new coordinator, but the producer
			// sends EndTxn to the one it has cached.
			l.Must(l.Controls.IsolateNode(l.Ctx, deposedNode))
			l.commit(producer)
			l.Must(l.Controls.HealNode(l.Ctx, deposedNode))
			l.commit(producer)
		})
	}
}

// A deposed coordinator returns a retriable error for an epoch that it has not seen. Each request
// needs its own cluster: behind an earlier request's uncommitted write, any request times out with
// the same error.
func TestTransactions_DeposedCoordinatorErrors(t *testing.T) {
	t.Parallel()
	type request func(l lab, node *kgo.Broker, id int64, epoch int16) (code int16)
	addPartitions := func(verifyOnly bool) request {
		return func(l lab, node *kgo.Broker, id int64, epoch int16) int16 {
			r, err := (&kmsg.AddPartitionsToTxnRequest{Transactions: []kmsg.AddPartitionsToTxnRequestTransaction{{
				TransactionalID: failoverID, ProducerID: id, ProducerEpoch: epoch, VerifyOnly: verifyOnly,
				Topics: []kmsg.AddPartitionsToTxnRequestTransactionTopic{{Topic: "t", Partitions: []int32{0}}},
			}}}).RequestWith(l.Ctx, node)
			l.Must(err)
			return r.Transactions[0].Topics[0].Partitions[0].ErrorCode
		}
	}
	for _, c := range []struct {
		name     string
		versions *kversion.Versions
		send     request
		want     *kerr.Error
	}{
		{"EndTxn", kversion.Stable(), func(l lab, node *kgo.Broker, id int64, epoch int16) int16 {
			r, err := (&kmsg.EndTxnRequest{TransactionalID: failoverID, ProducerID: id, ProducerEpoch: epoch}).RequestWith(l.Ctx, node)
			l.Must(err)
			return r.ErrorCode
		}, kerr.CoordinatorNotAvailable},
		{"InitProducerId", kversion.Stable(), func(l lab, node *kgo.Broker, id int64, epoch int16) int16 {
			r, err := (&kmsg.InitProducerIDRequest{
				TransactionalID: new(failoverID), TransactionTimeoutMillis: 60_000, ProducerID: id, ProducerEpoch: epoch,
			}).RequestWith(l.Ctx, node)
			l.Must(err)
			return r.ErrorCode
		}, kerr.CoordinatorNotAvailable},
		{"AddPartitionsToTxn", kversion.Stable(), addPartitions(false), kerr.CoordinatorNotAvailable},
		{"AddPartitionsToTxn verify only", kversion.Stable(), addPartitions(true), kerr.CoordinatorNotAvailable},
		{"Produce in transaction version 1", kversion.V3_9_0(), produceUnverified, kerr.NotEnoughReplicas},
	} {
		t.Run(c.name, func(t *testing.T) {
			inFailoverLab(t, "0", func(l failoverLab, _ *kgo.Client) {
				node := l.Connect(kgo.MaxVersions(c.versions), kgo.RequestTimeoutOverhead(2*txnflow.CommitTimeout)).SeedBrokers()[deposedNode-1]
				l.Must(l.Controls.IsolateNode(l.Ctx, deposedNode))
				admin := l.admin()
				l.Eventually("a new coordinator", func() bool {
					found := admin.FindTxnCoordinators(l.Ctx, failoverID)[failoverID]
					return found.Err == nil && found.NodeID != deposedNode
				})
				id, epoch, err := l.producer().ProducerID(l.Ctx)
				l.Must(err)
				l.Want("error", kerr.ErrorForCode(c.send(l.lab, node, id, epoch)), c.want.Error())
			})
		})
	}
}

// produceUnverified writes to t-1, and requires the failure to come from the coordinator.
func produceUnverified(l lab, node *kgo.Broker, id int64, epoch int16) int16 {
	batch, err := record.NewBuilder(record.BuilderOptions{
		ProducerID: record.ProducerID(id), ProducerEpoch: record.ProducerEpoch(epoch),
		Transactional: true, LeaderEpoch: record.NoLeaderEpoch,
	}).Add(record.Record{TimestampMs: time.Now().UnixMilli()}).Build()
	l.Must(err)
	r, err := (&kmsg.ProduceRequest{TransactionID: new(failoverID), Acks: -1, Topics: []kmsg.ProduceRequestTopic{{
		Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: 1, Records: batch}},
	}}}).RequestWith(l.Ctx, node)
	l.Must(err)
	p := r.Topics[0].Partitions[0]
	if p.ErrorMessage == nil || !strings.HasSuffix(*p.ErrorMessage, kerr.CoordinatorNotAvailable.Message) {
		l.Errorf("the message does not name %s", kerr.CoordinatorNotAvailable.Message)
	}
	return p.ErrorCode
}
