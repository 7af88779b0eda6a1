package node

// This file carries out what the disk watch and the pulses have decided about the broker. Nothing here may
// wait for a disk, nor for the log, which may be on one.

import (
	"go.uber.org/zap"

	"sluice/broker/node/diskwatch"
	"sluice/broker/node/liveness"
	"sluice/replication/replica"
)

// standing is how far the broker takes part in the cluster.
type standing struct {
	disks   diskwatch.Stance
	verdict liveness.Verdict
	stale   error // liveness.Decision.Stale

	shut      bool // the client listeners refuse connections
	portTaken bool // the last attempt to listen again has failed
}

func (n *Node) currentStanding() standing {
	n.acting.Lock()
	defer n.acting.Unlock()
	return n.acting.standing
}

// changeStanding does nothing once the node has begun to close.
func (n *Node) changeStanding(change func(*standing)) {
	n.acting.Lock()
	defer n.acting.Unlock()
	if n.acting.ended {
		return
	}
	s := &n.acting.standing
	change(s)
	if n.hasStarted.Load() && n.role != nil {
		n.replicas.SetYielding(replica.Yielding{Leaves: s.disks == diskwatch.Yield || s.verdict.Yield, Resigns: s.verdict.Yield})
		n.setGate(s)
		n.registration.WantFence(s.disks == diskwatch.Leave || s.portTaken)
	}
}

// setGate turns the clients away from a broker that believes that it leads, and so could neither fail their
// requests nor name the new leaders. For a disk, it waits until the controller has fenced the broker, so that
// they find those. It admits them before the broker asks to be unfenced, or the controller would find the
// listeners closed and fence it again.
func (n *Node) setGate(s *standing) {
	switch leaves := s.disks == diskwatch.Leave; {
	case !s.shut && (s.stale != nil || leaves && !n.registration.Unfenced()):
		s.shut = true
		n.gate.Shut()
		n.clients.server.CloseConnections("the broker has handed over its partitions")
		if s.stale != nil {
			go n.log.Warn("refusing clients, so that they find the new leaders", zap.Error(s.stale))
		}
	case s.shut && s.stale == nil && !leaves:
		if err := n.gate.Open(); err != nil {
			if !s.portTaken {
				go n.log.Error("cannot listen again; staying fenced and retrying", zap.Error(err))
			}
			s.portTaken = true
			n.timed.Begun().Notify() // or idle disks would bring no further tick
			return
		}
		s.shut, s.portTaken = false, false
		go n.log.Info("admitting clients again")
	}
}

// stopActing precedes the closing of what changeStanding uses.
func (n *Node) stopActing() {
	n.acting.Lock()
	defer n.acting.Unlock()
	n.acting.ended = true
}
