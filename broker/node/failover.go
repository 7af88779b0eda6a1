package node

// This file connects the pulses to the parts that act on their decisions.

import (
	"context"
	"net"
	"slices"
	"time"

	"go.uber.org/zap"

	"sluice/broker/node/lifecycle"
	"sluice/broker/node/liveness"
	"sluice/protocol/ext/report"
	"sluice/replication/metadata"
	"sluice/replication/transport"
)

func (n *Node) failoverTimeout() time.Duration {
	return time.Duration(n.static.FailoverTimeoutMs) * time.Millisecond
}

// newPulses returns nil if fast failover is off.
func (n *Node) newPulses() *lifecycle.Pulses {
	if n.static.FailoverTimeoutMs == 0 {
		return nil
	}
	toBrokers := n.pulseOptions(n.static.InterBrokerListenerName)
	toBrokers.Connecting = nil // a broker that is down for good would fill the log, and a fencing names its cause
	voters, brokers := transport.New(n.pulseOptions(n.static.ControllerListenerName())), transport.New(toBrokers)
	n.closers = append(n.closers, voters.Close, brokers.Close)
	return lifecycle.NewPulses(lifecycle.PulseOptions{
		ID: n.nodeID(), TimeoutMs: n.static.FailoverTimeoutMs, SessionMs: n.static.BrokerSessionTimeoutMs, Listener: n.static.InterBrokerListenerName,
		ClusterID: n.clusterID, Voters: voters, Brokers: brokers, Disks: n.disks, Leaders: &n.leaders,
		Image: func() *metadata.Image { return n.controller.Image() },
		View:  n.viewForPulses, Act: n.actOnPulses, NowMs: monotonicMs(),
	})
}

// pulseOptions limits the time for TCP's handshake, whose retries become rarer, and would show a link's return
// late. A login may take longer.
func (n *Node) pulseOptions(listener string) transport.Options {
	o := n.transportOptions(n.peerClientID("pulses"), listener)
	o.Dial = n.sasl.Dialer(listener, n.tls.Dialer(listener, func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, n.failoverTimeout())
		defer cancel()
		return n.dialPlain(ctx, network, address)
	}))
	return o
}

func (n *Node) viewForPulses() liveness.View {
	v := liveness.View{
		Image: n.controller.Image(), MinInSync: n.minInSync, Epoch: metadata.NoBrokerEpoch, AppliedOffset: n.controller.AppliedOffset(),
	}
	if n.hasRegistered.Load() {
		v.Epoch, v.Listening = n.registration.Epoch(), n.ready.Load() && !n.currentStanding().shut
		v.Overdue = n.peerClients.overdue(n.failoverTimeout() / 2)
	}
	return v
}

func (n *Node) minInSync(topic string) int { return n.settings.ReplicaTopic(topic).MinInSyncReplicas }

func (n *Node) actOnPulses(d liveness.Decision) {
	for _, id := range d.LostBrokers {
		n.peerClients.renew(int32(id), n.failoverTimeout()/4)
	}
	for _, id := range d.LostVoters {
		renew(n.channel.Remote, int32(id), n.failoverTimeout()/4)
	}
	image := n.controller.Image()
	unfenced := func(e metadata.Exclusion) bool {
		b, found := image.Broker(e.ID)
		return found && !b.Fenced
	}
	n.changeStanding(func(s *standing) {
		if slices.ContainsFunc(d.Fenced, unfenced) {
			n.controller.FenceExcluded()
		}
		if d.Successor != metadata.NoBroker && n.controller.StepDown(d.Successor) {
			go n.log.Warn("another voter hears far more brokers; resigning as the active controller", zap.Int32("successor", int32(d.Successor)))
		}
		if n.role == nil || !n.ready.Load() { // a stop must complete its requests
			return
		}
		n.logVerdict(s.verdict, d.Verdict)
		s.verdict, s.stale = d.Verdict, d.Stale
	})
}

// logVerdict has its own goroutine for each line, because the log may be a file on a stalled disk.
func (n *Node) logVerdict(before, now liveness.Verdict) {
	switch {
	case now == before:
	case now.Yield:
		go n.log.Warn("another broker and this one do not reach each other; leaving the partitions that have enough other replicas", zap.String("cause", now.Reason))
	case now.Reason != "":
		go n.log.Warn("another broker and this one do not reach each other; fenced until they do", zap.String("cause", now.Reason))
	default:
		go n.log.Info("the other brokers and this one reach each other again")
	}
}

// Forgive lets a broker whose isolation a test has ended return without a hold.
func (n *Node) Forgive(broker int32) {
	if n.pulses != nil {
		n.pulses.Forgive(metadata.BrokerID(broker))
	}
}

func (n *Node) brokenLinks() (links []report.BrokenLink) {
	if n.pulses == nil {
		return nil
	}
	for _, l := range n.pulses.Broken() {
		if len(links) < report.MaxBrokenLinks {
			links = append(links, report.BrokenLink{From: int32(l.From), To: int32(l.To), Address: l.Address, Cause: l.Cause})
		}
	}
	return links
}
