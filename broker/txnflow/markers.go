package txnflow

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/broker/backend"
	"sluice/broker/coordinator"
	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
	"sluice/broker/coordinator/txn"
	"sluice/broker/delayed"
	"sluice/protocol/ext/losswire"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
	"sluice/replication/commitkey"
	"sluice/replication/metadata"
	"sluice/replication/partition"
)

// MarkerWriter writes transaction markers: to any partition for this node's coordinator, and to
// local leaders for a WriteTxnMarkers request.
type MarkerWriter struct {
	NodeID   metadata.BrokerID
	Peers    backend.Peers // nil if there are no other brokers
	Replicas backend.Replicas
	Groups   backend.Groups
	// Transactions is nil in the coordinator's own writer: no transaction includes its topic.
	Transactions backend.Transactions
	Waiting      *delayed.Purgatory
	Image        func() *metadata.Image
	NowMs        func() int64
	Log          *zap.Logger
}

// maxInlineMarkers limits the markers written on the caller's goroutine.
const maxInlineMarkers = 32

// Marker commits or aborts a transaction. One goroutine may write it to several partitions.
type Marker struct {
	Producer           machine.Producer
	CoordinatorEpoch   int32
	Commit             bool
	TransactionVersion int16

	batch record.Batch // built on first use; cloned per partition, because appending modifies it
}

// CarryOut writes the markers of a transaction that this node's coordinator has prepared. done
// receives the partitions to retry and the positions of the markers, possibly before CarryOut returns.
func (w CheckedWriter) CarryOut(m txn.Markers, coordinatorEpoch record.LeaderEpoch, done func(retry txn.Partitions, located []losswire.Position)) {
	marker := &Marker{Producer: m.Producer, CoordinatorEpoch: int32(coordinatorEpoch), Commit: m.Commit, TransactionVersion: m.TransactionVersion}
	var all Participants
	for _, t := range m.Partitions {
		for _, p := range t.Partitions {
			all = append(all, &Participant{Topic: t.Topic, Partition: p})
		}
	}
	if len(all) == 0 {
		done(nil, nil)
		return
	}
	var finished atomic.Int64
	finish := func(n int) {
		total := finished.Add(int64(n))
		// A write in progress has no error yet, so an earlier report would count it as a success.
		if total == int64(len(all)) {
			done(w.toRetry(m, all), all.positions())
		}
	}
	local, remote := w.byLeader(all)
	for leader, partitions := range remote {
		go func() {
			w.writeRemote(leader, marker, partitions)
			finish(len(partitions))
		}()
	}
	write := func() {
		for _, p := range local {
			w.Write(marker, p.Topic, p.Partition, func(at *losswire.Position, err error) {
				p.at = at
				p.Err = err
				finish(1)
			})
		}
	}
	if len(local) > maxInlineMarkers {
		go write()
	} else {
		write()
	}
}

// byLeader splits partitions into local ones and those of each remote leader.
func (w *MarkerWriter) byLeader(all Participants) (local Participants, remote map[metadata.BrokerID]Participants) {
	image := w.Image()
	for _, p := range all {
		leader, other := remoteLeader(image, w.NodeID, p.Topic, p.Partition)
		if !other || w.Peers == nil {
			local = append(local, p)
			continue
		}
		if remote == nil {
			remote = map[metadata.BrokerID]Participants{}
		}
		remote[leader] = append(remote[leader], p)
	}
	return local, remote
}

// writeRemote sends WriteTxnMarkers to a leader. A partition without a result fails with
// NOT_LEADER_OR_FOLLOWER, so the coordinator retries with the current leader.
func (w *MarkerWriter) writeRemote(leader metadata.BrokerID, m *Marker, partitions Participants) {
	one := kmsg.NewWriteTxnMarkersRequestMarker()
	one.ProducerID = int64(m.Producer.ID)
	one.ProducerEpoch = int16(m.Producer.Epoch)
	one.Committed = m.Commit
	one.CoordinatorEpoch = m.CoordinatorEpoch
	one.TransactionVersion = int8(m.TransactionVersion)
	for _, t := range partitions.byTopic() {
		one.Topics = append(one.Topics, kmsg.WriteTxnMarkersRequestMarkerTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	request := kmsg.NewPtrWriteTxnMarkersRequest()
	request.Markers = append(request.Markers, one)
	waiting := partitions.expectResults(kerr.NotLeaderForPartition)
	response, ok := requestPeer[*kmsg.WriteTxnMarkersResponse](w.Peers, leader, request)
	if !ok || len(response.Markers) == 0 {
		return
	}
	for _, t := range response.Markers[0].Topics {
		for _, p := range t.Partitions {
			if participant := waiting[topicpartition.Of(t.Topic, p.Partition)]; participant != nil {
				if at := losswire.PositionsIn(&p.UnknownTags); len(at) == 1 {
					participant.at = &at[0]
				}
				participant.Err = kerr.ErrorForCode(p.ErrorCode)
			}
		}
	}
}

// toRetry returns the partitions that still need the marker.
func (w *MarkerWriter) toRetry(m txn.Markers, all Participants) txn.Partitions {
	var retry Participants
	for _, p := range all {
		if p.Err != nil && !w.obsolete(m, p) {
			retry = append(retry, p)
		}
	}
	return retry.byTopic()
}

// obsolete reports whether a partition whose write failed no longer needs the marker. Such a write
// can never succeed, so retrying it would keep the transaction prepared, and its producer waiting.
func (w *MarkerWriter) obsolete(m txn.Markers, p *Participant) bool {
	fields := []zap.Field{
		zap.String("transactional_id", m.TransactionalID), zap.String("topic", p.Topic), zap.Int32("partition", p.Partition),
		zap.Int64("producer_id", int64(m.Producer.ID)), zap.Int16("producer_epoch", int16(m.Producer.Epoch)), zap.Error(p.Err),
	}
	t, exists := w.Image().Topic(p.Topic)
	switch {
	case !exists || int(p.Partition) >= len(t.Partitions):
		return true // the partition was deleted
	case errors.Is(p.Err, kerr.InvalidProducerEpoch), errors.Is(p.Err, kerr.TransactionCoordinatorFenced):
		// A later producer or coordinator epoch has already ended the transaction.
		w.Log.Warn("transaction marker fenced; dropping it", fields...)
		return true
	}
	w.Log.Info("failed to write transaction marker; retrying", fields...)
	return false
}

// Write appends m to a local partition. done receives nil once the marker is committed, or the
// error for the WriteTxnMarkers response.
func (w *MarkerWriter) Write(m *Marker, topic string, index int32, done func(error)) {
	replica, err := w.Replicas.Get(topic, index)
	if err != nil {
		done(backend.KafkaError(err))
		return
	}
	w.append(m, replica, topic, index, done)
}

func (w *MarkerWriter) append(m *Marker, replica backend.Replica, topic string, index int32, done func(error)) {
	// Only a coordinator may append to its own topic.
	var coordinated func(partition int32, e coordinator.EndTransaction, done func(error))
	switch {
	case topic == group.Topic:
		coordinated = w.Groups.EndTransaction
	case topic == txn.Topic && w.Transactions != nil:
		coordinated = w.Transactions.EndTransaction
	case owntopic.IsCoordinated(topic):
		done(kerr.TopicAuthorizationFailed)
		return
	}
	if coordinated != nil {
		coordinated(index, coordinator.EndTransaction{
			Producer: m.Producer, CoordinatorEpoch: m.CoordinatorEpoch, Commit: m.Commit, TransactionVersion: m.TransactionVersion,
		}, func(err error) {
			switch {
			case errors.Is(err, kerr.CoordinatorNotAvailable), errors.Is(err, kerr.CoordinatorLoadInProgress), errors.Is(err, kerr.NotCoordinator):
				err = kerr.NotLeaderForPartition // the transaction coordinator retries this error
			}
			done(err)
		})
		return
	}
	nowMs := w.NowMs()
	if m.batch == nil {
		var err error
		m.batch, err = record.EndTxnBatch(m.Producer.ID, m.Producer.Epoch,
			record.EndTxnMarker{Commit: m.Commit, CoordinatorEpoch: m.CoordinatorEpoch}, nowMs)
		if err != nil {
			done(err)
			return
		}
	}
	result, err := replica.AppendMarker(slices.Clone(m.batch), partition.AppendQuery{RequiredAcks: partition.AcksAll, LeaderEpoch: record.NoLeaderEpoch}, m.TransactionVersion, nowMs)
	if err != nil {
		done(backend.KafkaError(err))
		return
	}
	// The next leader may lack an uncommitted marker, and the coordinator would not send it again.
	if result.HighWatermark > result.LastOffset {
		done(nil)
		return
	}
	keys := []delayed.Key{delayed.Key(commitkey.Of(replica.Serial()))}
	w.Waiting.Park(context.Background(), &markerCommit{replica: replica, appended: result, done: done}, keys, CommitTimeout)
}

// markerCommit waits until a marker is committed.
type markerCommit struct {
	replica  backend.Replica
	appended partition.AppendResult
	done     func(error)
	err      error // the outcome of the latest check for the commit, or the timeout
}

// Ready implements delayed.Operation.
func (w *markerCommit) Ready(delayed.Key) bool {
	committed, err := w.replica.Committed(w.appended)
	w.err = backend.KafkaError(err)
	return committed || err != nil
}

// Finish implements delayed.Operation.
func (w *markerCommit) Finish(o delayed.Outcome) {
	if o != delayed.Satisfied {
		w.err = kerr.RequestTimedOut
	}
	w.done(w.err)
}
