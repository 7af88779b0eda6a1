package txnflow

// Programs can reach these methods through api.Handlers. The broker does not use them.

import (
	"sluice/broker/coordinator/txn"
	"sluice/internal/contract/idepoch"
	"sluice/internal/contract/losswire"
	"sluice/protocol/record"
	"sluice/replication/metadata"
)

// retirement is what the last Retire has set. An ID below newFrom is old, unless it is in spared, which
// holds what this broker had yet to issue.
type retirement struct {
	newFrom record.ProducerID
	spared  [2]block
}

func (b block) has(id record.ProducerID) bool { return b.next <= id && id < b.end }

// Retire makes IsNew false for the IDs that have been issued so far.
//
// Deprecated: see IsNew.
func (p *ProducerIDs) Retire(image *metadata.Image) {
	next := image.NextProducerID()
	if p.Unused != nil {
		next = max(next, p.Unused.Load())
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.retirement = retirement{record.ProducerID(next), [2]block{p.mu.current, p.mu.next}}
}

// IsNew reports whether this cluster has issued id since the last Retire.
//
// Deprecated: a producer can have the same ID from an earlier cluster.
func (p *ProducerIDs) IsNew(id record.ProducerID) bool {
	allocated := record.ProducerID(p.Image().NextProducerID())
	p.mu.Lock()
	defer p.mu.Unlock()
	m := &p.mu
	if m.current.has(id) || m.next.has(id) || idepoch.Of(int64(id)) != idepoch.Of(int64(allocated)) {
		return false
	}
	return block{m.newFrom, allocated}.has(id) || m.spared[0].has(id) || m.spared[1].has(id)
}

// CarryOut is CheckedWriter.CarryOut without checks and positions.
//
// Deprecated: a leader cannot repeat such a marker if its log loses it.
func (w *MarkerWriter) CarryOut(m txn.Markers, coordinatorEpoch record.LeaderEpoch, done func(retry txn.Partitions)) {
	CheckedWriter{MarkerWriter: w}.CarryOut(m, coordinatorEpoch, func(retry txn.Partitions, _ []losswire.Position) { done(retry) })
}
