package coordhost

import (
	"errors"
	"io"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/backend"
	"sluice/broker/coordinator"
	"sluice/protocol/record"
	"sluice/replication/partition"
	"sluice/replication/replica"
)

// coordinatorLog adapts a replica to coordinator.Log for one leader epoch.
type coordinatorLog struct {
	replica       *replica.Replica
	epoch         record.LeaderEpoch
	maxBatchBytes func() int
}

var _ coordinator.Log = (*coordinatorLog)(nil)

// coordinatorLogError maps a replica error for the coordinator. The leader epoch is the
// coordinator's and means nothing to a client, so a mismatch becomes NOT_LEADER_OR_FOLLOWER: the
// partition has moved or is about to be reloaded.
func coordinatorLogError(err error) error {
	_, older := errors.AsType[*partition.FencedLeaderEpoch](err)
	_, newer := errors.AsType[*partition.UnknownLeaderEpoch](err)
	if older || newer {
		return kerr.NotLeaderForPartition
	}
	return backend.KafkaError(err)
}

func (l *coordinatorLog) Writable(nowMs int64) error {
	return coordinatorLogError(l.replica.Writable(l.query(record.Verification{}), nowMs))
}

func (l *coordinatorLog) Append(b record.Batch, v record.Verification, nowMs int64) (int64, error) {
	result, err := l.replica.Append(b, l.query(v), record.Coordinator, nowMs)
	return result.LastOffset, coordinatorLogError(err)
}

func (l *coordinatorLog) AppendMarker(b record.Batch, transactionVersion int16, nowMs int64) (int64, error) {
	result, err := l.replica.AppendMarker(b, l.query(record.Verification{}), transactionVersion, nowMs)
	return result.LastOffset, coordinatorLogError(err)
}

func (l *coordinatorLog) query(v record.Verification) partition.AppendQuery {
	// Acknowledged coordinator state must survive the loss of a replica.
	// The runtime limits its batches by coordinator.Batching, not by max.message.bytes.
	return partition.AppendQuery{RequiredAcks: partition.AcksAll, LeaderEpoch: l.epoch, Verification: v, Oversize: true}
}

func (l *coordinatorLog) Read(fetchOffset int64, maxBytes int) ([]byte, error) {
	_, slice, err := l.replica.Read(partition.ReadQuery{
		Offset: fetchOffset, MaxBytes: maxBytes, AtLeastOne: true, LeaderEpoch: l.epoch, LastFetchedEpoch: record.NoLeaderEpoch, Isolation: partition.ReadLogEnd,
	})
	if err != nil {
		return nil, coordinatorLogError(err)
	}
	defer slice.Close()
	batches := make([]byte, slice.Bytes)
	if len(batches) == 0 {
		return nil, nil
	}
	if n, err := slice.File.ReadAt(batches, slice.Position); err != nil && (!errors.Is(err, io.EOF) || n < len(batches)) {
		slice.ReadFailed()
		return nil, err
	}
	return batches, nil
}

func (l *coordinatorLog) Offsets() (logStartOffset, logEndOffset, highWatermark int64) {
	return l.replica.LogStartOffset(), l.replica.LogEndOffset(), l.replica.HighWatermark()
}

func (l *coordinatorLog) Watch(f func(highWatermark int64)) (cancel func()) {
	return l.replica.OnCommit(l.epoch, f)
}

func (l *coordinatorLog) MaxBatchBytes() int { return l.maxBatchBytes() }
