package lifecycle

import (
	"sync/atomic"

	"sluice/protocol/record"
	"sluice/replication/transport"
)

// Leaders finds the active controller even while this node's metadata log is stalled. The node then
// learns of no election, and would ask the former controller, perhaps itself, to fence it. So the voters
// name the leader in their replies to its pulses. It is safe for concurrent use.
type Leaders struct {
	// Quorum is the node's replica of the metadata log. It is set before any other use.
	Quorum LeaderFinder

	told atomic.Pointer[leaderHint] // of the highest epoch; nil before the first
}

// A leaderHint is sent as JSON.
type leaderHint struct {
	ID    int32              `json:"id"`
	Host  string             `json:"host"`
	Port  int                `json:"port"`
	Epoch record.LeaderEpoch `json:"epoch"`
}

// Leader implements LeaderFinder.
func (l *Leaders) Leader() (node transport.Node, epoch record.LeaderEpoch, known bool) {
	node, epoch, known = l.Quorum.Leader()
	if h := l.told.Load(); h != nil && h.Epoch > epoch {
		return transport.Node{ID: h.ID, Host: h.Host, Port: h.Port}, h.Epoch, true
	}
	return node, epoch, known
}

// hint returns nil if this node's own replica knows no leader's address.
func (l *Leaders) hint() *leaderHint {
	node, epoch, known := l.Quorum.Leader()
	if !known || node.Host == "" {
		return nil
	}
	return &leaderHint{node.ID, node.Host, node.Port, epoch}
}

func (l *Leaders) tell(h *leaderHint) {
	for h != nil {
		before := l.told.Load()
		if before != nil && before.Epoch >= h.Epoch || l.told.CompareAndSwap(before, h) {
			return
		}
	}
}
