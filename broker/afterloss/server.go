package afterloss

import (
	"context"
	"slices"

	"go.uber.org/zap"

	"sluice/broker/backend"
	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
	"sluice/broker/coordinator/sharestate"
	"sluice/broker/coordinator/txn"
	"sluice/broker/peer/noderpc"
	"sluice/protocol/ext/losswire"
	"sluice/protocol/ext/report"
	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

// Server answers the leaders for this broker's coordinators.
type Server struct {
	Groups       backend.Groups
	Transactions backend.Transactions
	Known        *LostEpochs // gets the takeovers that the leaders report
	// LostTransactions reports whether this broker has taken over a transaction log that may lack records.
	LostTransactions func() bool
	// AwaitMetadata returns once the coordinators have applied the metadata up to an offset.
	AwaitMetadata func(context.Context, int64) error
	Log           *zap.Logger
}

// Calls returns the handlers.
func (s Server) Calls() noderpc.Table {
	return noderpc.Table{
		noderpc.CheckProducers: serve(s.AwaitMetadata, s.Transactions, s.checkProducers),
		noderpc.CheckOffsets:   serve(s.AwaitMetadata, s.Groups, s.checkOffsets),
		noderpc.CheckShare:     serve(s.AwaitMetadata, s.Groups, checkShare),
	}
}

// highestEpochs has the highest epoch of each producer in a broker's partitions.
type highestEpochs = map[record.ProducerID]record.ProducerEpoch

func (s Server) checkProducers(m *txn.Machine, _ int64, highest highestEpochs) ([]losswire.Producer, machine.Effects, error) {
	found, effects := m.CheckProducers(highest)
	if !s.LostTransactions() {
		for i := range found {
			found[i].Restored = false // or every restart would warn of the commits that it has interrupted
			// These lack the partitions that were written while verification was off, so without a loss
			// they could only fence a healthy producer.
			found[i].Verified = nil
			found[i].Reopened = nil
		}
	}
	if fenced := len(effects.Records); fenced > 0 {
		s.Log.Warn("the transaction log has lost producer epochs; fencing those producers, which get new IDs when they initialize again", zap.Int("producers", fenced))
	}
	return found, effects, nil
}

// checkOffsets returns the coordinator's time. A leader first asks without takeovers, to learn it.
func (s Server) checkOffsets(m *group.Machine, nowMs int64, topics []losswire.TopicTakeovers) ([]int64, machine.Effects, error) {
	s.Known.note(topics)
	found, effects, err := m.CheckOffsets(nowMs, topics)
	for _, o := range found {
		LogStale(s.Log, o)
	}
	return []int64{nowMs}, effects, err
}

// LogStale tells the operator of an offset that a coordinator has lowered or marked.
func LogStale(log *zap.Logger, o losswire.StaleOffset) {
	log = log.With(zap.String("group", o.Group), zap.String("topic", o.Topic), zap.Int32("partition", o.Partition),
		zap.Int64("committed_offset", o.Offset), zap.Int64("lost_from_offset", o.EndOffset))
	if o.Lowered {
		log.Warn("the log has lost records that the group has read; lowering its offset, so that it gets those that replace them")
		return
	}
	log.Warn("a group's offset is beyond the records that have survived, so the group skips new ones; stop its consumers, and reset it",
		zap.String("command", StaleOffset(o).Repair()))
}

// StaleOffset returns an offset as a broker reports it.
func StaleOffset(o losswire.StaleOffset) report.StaleOffset {
	return report.StaleOffset{Group: o.Group, Topic: o.Topic, Partition: o.Partition, Offset: o.Offset, LostFrom: o.EndOffset}
}

// shareQuery is a sharestate.Key. A JSON string cannot hold every group ID.
type shareQuery struct {
	Group     []byte
	Topic     uuid.UUID
	Partition int32
}

func checkShare(m *group.Machine, _ int64, q shareQuery) ([]bool, machine.Effects, error) {
	initialized := slices.ContainsFunc(m.SharePartitions(string(q.Group)), func(t logrecord.ShareTopic) bool {
		return t.ID == q.Topic && slices.Contains(t.Partitions, q.Partition)
	})
	return []bool{initialized}, machine.Effects{}, nil
}

// IsInitialized reports whether a share group's coordinator says that a partition has a state.
func IsInitialized(ctx context.Context, brokers backend.Peers, image *metadata.Image, key sharestate.Key) bool {
	t, exists := image.Topic(group.Topic)
	if !exists {
		return false
	}
	index := group.Partition(key.Group, int32(len(t.Partitions)))
	c := coordinator{brokers, t.Partitions[index].Leader, image.Offset(), []int32{index}}
	found, _ := ask[shareQuery, bool](ctx, c, noderpc.CheckShare, shareQuery{[]byte(key.Group), key.Topic, key.Partition}) // the next load asks again
	return slices.Contains(found, true)
}
