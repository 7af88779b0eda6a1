package node

import (
	"math"
	"path/filepath"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"sluice/internal/memory"
	"sluice/protocol/ext/report"
	"sluice/storage/partlog"
)

// unverifiedLogged is how many unverified batches a node logs in a second. The metric counts them all.
const unverifiedLogged = 10

// newProducerBudget bounds the producer state of the node's replicas.
func (n *Node) newProducerBudget() *partlog.ProducerBudget {
	log := n.log.WithOptions(zap.WrapCore(func(c zapcore.Core) zapcore.Core {
		return zapcore.NewSamplerWithOptions(c, time.Second, unverifiedLogged, 0)
	}))
	bytes := n.static.ProducerStateMaxBytes()
	budget := partlog.NewProducerBudget(bytes, func(b partlog.UnverifiedBatch) {
		log.Warn("appended a batch that may be a duplicate, because its producer was forgotten; raise sluice.producer.state.max.bytes",
			zap.String("dir", b.Dir), zap.Int64("offset", b.Offset), zap.Int64("producer_id", int64(b.ProducerID)))
	})
	// Entries borrow nothing, because they stay for a day. The notes on forgotten producers take as much again.
	pool := n.memory.Pool(memory.Producers)
	pool.SetLimit(2 * min(bytes, math.MaxInt64/2))
	budget.UseMemory(pool)
	return budget
}

// producerReport is nil while the node has forgotten no producer early.
func (n *Node) producerReport() *report.Producers {
	s := n.producers.Stats()
	if s.LastForgotten.Dir == "" && s.LastUnverified.Dir == "" {
		return nil
	}
	event := func(e partlog.ProducerEvent) *report.ProducerEvent {
		if e.Dir == "" {
			return nil
		}
		return &report.ProducerEvent{Partition: filepath.Base(e.Dir), AtMs: e.AtMs}
	}
	return &report.Producers{Limit: s.Limit, Forgotten: event(s.LastForgotten), Unverified: event(s.LastUnverified)}
}
