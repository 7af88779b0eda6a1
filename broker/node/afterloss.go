package node

// The node's side of package afterloss.

import (
	"context"
	"path"
	"time"

	"sluice/broker/afterloss"
	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/txn"
	"sluice/broker/peer/noderpc"
	"sluice/broker/txnflow"
	"sluice/internal/clock"
	"sluice/protocol/ext/losswire"
	"sluice/protocol/ext/report"
	"sluice/protocol/uuid"
)

func (n *Node) openLossChecks(markers *txnflow.MarkerWriter) {
	n.producerChecks = afterloss.NewTransactions(afterloss.TransactionOptions{
		Markers: markers, Brokers: n.newBrokers("transaction-checks"), Config: n.settings.Broker, CatchUp: n.catchUp,
	})
	n.offsetChecks = afterloss.NewOffsets(afterloss.OffsetOptions{
		Image: n.controller.Image, Replicas: markers.Replicas, Brokers: n.newBrokers("offset-checks"), Clock: clock.System(),
		NowMs: n.expiryClock().NowMs, FS: n.fs, File: path.Join(n.dirs[0].Path(), afterloss.TakeoversFile),
		Known: &n.lostEpochs,
	})
	n.closers = append(n.closers, func() error {
		n.offsetChecks.Close()
		return nil
	})
}

// afterLoss implements replica.Options.AfterLoss.
func (n *Node) afterLoss(topic string, id uuid.UUID, t losswire.Takeover) {
	if topic == txn.Topic {
		n.lostTransactions.Store(true)
	}
	n.offsetChecks.Add(topic, id, t)
}

func (n *Node) lossCalls() noderpc.Table {
	return afterloss.Server{
		Groups: n.groups, Transactions: n.transactions, Known: &n.lostEpochs, LostTransactions: n.lostTransactions.Load,
		AwaitMetadata: n.AwaitMetadata, Log: n.log,
	}.Calls()
}

func (n *Node) reportStaleOffsets() (r report.StaleOffsets) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	// A coordinator that is too busy to answer leaves its groups to the next report.
	_ = n.groups.Each(ctx, func(_ int32, m *group.Machine) {
		for _, o := range m.StaleOffsets() {
			r.Add(afterloss.StaleOffset(o))
		}
	})
	return r
}
