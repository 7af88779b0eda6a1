// Package inspect reads the current state of a running broker for monitoring.
//
// It changes nothing and may be called from any goroutine. Coordinator state is copied before it
// is yielded, so a slow reader never blocks a coordinator.
package inspect

import (
	"fmt"
	"slices"

	"go.uber.org/zap"

	"sluice/broker/backend"
	"sluice/broker/config"
	"sluice/broker/coordinator"
	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/txn"
	"sluice/broker/metrics"
	"sluice/broker/testhook/cleared"
	"sluice/internal/clock"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/ext/report"
	"sluice/replication/fetcher"
	"sluice/replication/isr"
	"sluice/replication/metadata"
	"sluice/replication/replica"
	"sluice/storage/partlog"
	"sluice/storage/producer"
)

// Node holds the components of one broker.
type Node struct {
	ID           metadata.BrokerID
	Ready        func() error
	Config       func() *config.Broker
	Image        func() *metadata.Image
	Quorum       Quorum
	Peers        backend.Peers
	Replicas     *replica.Set
	Producers    *partlog.ProducerBudget
	Fetchers     *fetcher.Set
	Scrubber     *replica.Scrubber
	Groups       *coordinator.Runtime[*group.Machine]
	Rebalances   func(yield func(groupType string, n int64) bool)
	Transactions *coordinator.Runtime[*txn.Machine]
	Cleared      *cleared.Set // may be nil
	Clock        clock.Clock
	Log          *zap.Logger
}

// Metrics returns the sources that a scrape reads.
func (n *Node) Metrics() metrics.State {
	return metrics.State{
		Ready:            n.Ready,
		Quorum:           n.Quorum.Metrics,
		Directories:      n.directories,
		Partitions:       n.partitions,
		Replication:      n.replication,
		Cleaner:          n.cleaner,
		Scrubber:         n.scrubber,
		TransactionalIDs: n.transactionalIDs,
		Loads:            n.loads,
		Groups:           n.groups,
		Rebalances:       n.Rebalances,
		Lags:             n.lags,
	}
}

func (n *Node) directories(yield func(metrics.Directory) bool) {
	for _, d := range n.Replicas.Directories() {
		if !yield(metrics.Directory{Path: d.Path, Offline: d.Offline != nil, Full: d.Full, FreeBytes: d.FreeBytes}) {
			return
		}
	}
}

func (n *Node) partitions(yield func(metrics.Partition) bool) {
	for t := range n.Image().Topics() {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			r, err := n.Replicas.Get(t.Name, int32(i))
			if err != nil {
				continue // not assigned to this broker, or offline
			}
			leads, stable, high := p.Leader == n.ID, r.LastStableOffset(), r.HighWatermark()
			if !yield(metrics.Partition{
				Topic: t.Name, Partition: int32(i), SizeBytes: r.SizeBytes(),
				LogStartOffset: r.LogStartOffset(), LogEndOffset: r.LogEndOffset(),
				HighWatermark: high, LastStable: stable,
				Leader:          leads,
				LateTransaction: leads && stable < high && n.hasLateTransaction(r),
				UnderReplicated: leads && isr.UnderReplicated(p.Replicas, p.Adding, p.ISR),
				UnderMinISR:     leads && r.UnderMinimum(),
			}) {
				return
			}
		}
	}
}

// UnderMinISR returns the partitions in which the broker, as their leader, refuses acks=all.
func (n *Node) UnderMinISR() (found report.UnderMinISR) {
	for t := range n.Image().Topics() {
		for i := range t.Partitions {
			if p := &t.Partitions[i]; p.Leader != n.ID || len(p.ISR) == len(p.Replicas) {
				continue // without waiting for the partition's write lock
			}
			if r, err := n.Replicas.Get(t.Name, int32(i)); err == nil && r.UnderMinimum() {
				found.Add(fmt.Sprintf("%s-%d", t.Name, i))
				if owntopic.Is(t.Name) {
					found.Internal = slices.Compact(append(found.Internal, t.Name))
				}
			}
		}
	}
	return found
}

// lateTransactionBufferMs is Kafka's grace period beyond transaction.max.timeout.ms, after which
// an open transaction is considered hanging.
const lateTransactionBufferMs = 5 * 60_000

func (n *Node) hasLateTransaction(r *replica.Replica) bool {
	nowMs := n.Clock.NowMs()
	producers, err := r.ActiveProducers(nowMs)
	if err != nil {
		return false // leadership has moved
	}
	limitMs := int64(n.Config().TransactionMaxTimeoutMs) + lateTransactionBufferMs
	return slices.ContainsFunc(producers, func(p producer.State) bool {
		return p.CurrentTxnFirstOffset >= 0 && nowMs-p.LastTimestampMs > limitMs
	})
}

func (n *Node) replication() metrics.Replication {
	c, losses := n.Replicas.ISRChanges(), n.Replicas.Losses()
	producers := n.Producers.Stats()
	return metrics.Replication{
		ISRShrinks: c.Shrinks, ISRExpands: c.Expands, ISRFailures: c.Failures,
		FailedPartitions: n.Fetchers.Failed(), MaxLag: n.Fetchers.MaxLag(),
		IncompleteReplicas: int64(losses.IncompleteReplicas), CommittedTruncations: losses.Truncations,
		Producers: producers.Entries, ProducersForgotten: producers.Forgotten, ProducerSearches: producers.Searches, UnverifiedBatches: producers.Unverified,
	}
}

func (n *Node) cleaner() metrics.Cleaner {
	c := n.Replicas.Cleaner()
	return metrics.Cleaner{
		DirtiestRatio: c.DirtiestRatio, LastRunMs: c.LastRunMs, Uncleanable: c.Uncleanable, Logs: c.Logs,
		ReadBytes: c.ReadBytes, WrittenBytes: c.WrittenBytes, RemovedRecords: c.ReadRecords - c.KeptRecords,
	}
}
