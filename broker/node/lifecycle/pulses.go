package lifecycle

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/node/diskwatch"
	"sluice/broker/node/liveness"
	"sluice/broker/peer/noderpc"
	"sluice/internal/brief"
	"sluice/internal/wake"
	"sluice/replication/controller"
	"sluice/replication/metadata"
	"sluice/replication/transport"
)

// PulseOptions connect Pulses to a node. No function may wait for a disk.
type PulseOptions struct {
	liveness.Settings
	ClusterID string
	// Voters connects to controller listeners, and Brokers to inter-broker listeners.
	Voters, Brokers *transport.Client
	Disks           *Disks
	Leaders         *Leaders
	Image           func() *metadata.Image
	View            func() liveness.View
	// Act carries out a decision. It is called after each tick, from one goroutine.
	Act   func(liveness.Decision)
	NowMs func() int64 // monotonic
}

// Pulses drives a liveness.Detector: it sends this node's pulses and answers those of other nodes. The pulses
// to the voters also carry the reports of Disks. It is safe for concurrent use.
//
// A pulse must show that the process runs, whatever its disk does. So pulses have connections of their
// own, and neither Run nor a handler waits for the controller or for a log.
type Pulses struct {
	o    PulseOptions
	wake wake.Signal // capacity 1; makes Run tick early

	mu struct {
		sync.Mutex
		detector *liveness.Detector
		voters   []transport.Node     // as the detector knows them
		fenced   []metadata.Exclusion // of the last decision
	}
}

var _ controller.Watcher = (*Pulses)(nil)

// pulseCall is the request of noderpc.Pulse. The cluster id protects against a node's former
// address, which another cluster may have now.
type pulseCall struct {
	ClusterID string `json:"clusterId"`
	liveness.Pulse
	Disks diskwatch.Report `json:"disks,omitzero"`
}

// pulseReply is the response of noderpc.Pulse.
type pulseReply struct {
	liveness.Reply
	Disks  diskwatch.Report `json:"disks,omitzero"`
	Leader *leaderHint      `json:"leader,omitempty"` // only for a node with a troubled disk
}

// NewPulses returns a driver that sends nothing before Run.
func NewPulses(o PulseOptions) *Pulses {
	p := &Pulses{o: o, wake: wake.NewSignal()}
	p.mu.detector = liveness.New(o.Settings)
	return p
}

// update passes an event to the detector, and wakes Run if its next tick is now earlier.
func (p *Pulses) update(event func(d *liveness.Detector, nowMs int64)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	beforeMs := p.mu.detector.NextMs()
	event(p.mu.detector, p.o.NowMs())
	if p.mu.detector.NextMs() < beforeMs {
		p.wake.Notify()
	}
}

// SetVoters implements controller.Watcher.
func (p *Pulses) SetVoters(voters []transport.Node) {
	var ids []metadata.BrokerID
	for _, v := range voters {
		ids = append(ids, metadata.BrokerID(v.ID))
	}
	p.update(func(d *liveness.Detector, nowMs int64) {
		p.mu.voters = voters
		d.SetVoters(ids, nowMs)
	})
}

// Excluded implements controller.Watcher.
func (p *Pulses) Excluded() []metadata.Exclusion {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.fenced
}

// Hears implements controller.Watcher.
func (p *Pulses) Hears(id metadata.BrokerID, epoch metadata.BrokerEpoch) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.detector.Hears(id, epoch, p.o.NowMs())
}

// Broken is liveness.Detector.Broken.
func (p *Pulses) Broken() []liveness.BrokenLink {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.detector.Broken(p.o.Image(), p.o.NowMs())
}

// Hurry sends the next pulses now.
func (p *Pulses) Hurry() { p.update((*liveness.Detector).Hurry) }

// Forgive is liveness.Detector.Forgive.
func (p *Pulses) Forgive(id metadata.BrokerID) {
	p.update(func(d *liveness.Detector, _ int64) { d.Forgive(id) })
}

func (p *Pulses) decode(payload []byte) (call pulseCall, err error) {
	if json.Unmarshal(payload, &call) != nil {
		return call, kerr.InvalidRequest
	}
	if call.ClusterID != p.o.ClusterID {
		return call, kerr.InconsistentClusterID
	}
	return call, nil
}

// ServeBroker answers noderpc.Pulse on a broker's listener.
func (p *Pulses) ServeBroker(payload []byte) ([]byte, error) {
	call, err := p.decode(payload)
	if err != nil {
		return nil, err
	}
	return json.Marshal(liveness.Answer(p.o.ID, p.o.Image(), call.Pulse))
}

// ServeController answers noderpc.Pulse on a controller listener.
func (p *Pulses) ServeController(payload []byte) ([]byte, error) {
	call, err := p.decode(payload)
	if err != nil {
		return nil, err
	}
	p.o.Disks.hear(call.From, call.Disks, 0)
	reply := pulseReply{Disks: p.o.Disks.reply(call.Disks)}
	if call.Disks.Troubled {
		reply.Leader = p.o.Leaders.hint()
	}
	p.update(func(d *liveness.Detector, nowMs int64) { reply.Reply = d.Receive(p.o.Image(), call.Pulse, nowMs) })
	return json.Marshal(reply)
}

// Run sends pulses until ctx ends. On a node that is alone it sleeps.
func (p *Pulses) Run(ctx context.Context) {
	var sending sync.WaitGroup
	defer sending.Wait()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		case <-p.wake:
		}
		view := p.o.View()
		p.mu.Lock()
		nowMs := p.o.NowMs()
		decision := p.mu.detector.Tick(view, nowMs)
		p.mu.fenced = decision.Fenced
		voters, nextMs := p.mu.voters, p.mu.detector.NextMs()
		p.mu.Unlock()
		for _, e := range decision.Pulses {
			sending.Go(func() { p.send(ctx, e, voters) })
		}
		p.o.Act(decision)
		if nextMs != math.MaxInt64 {
			timer.Reset(time.Duration(max(nextMs-nowMs, 0)) * time.Millisecond)
		}
	}
}

// maxCauseBytes keeps a pulse with all its links within its size limit.
const maxCauseBytes = 200

func (p *Pulses) send(ctx context.Context, e liveness.Envelope, voters []transport.Node) {
	reply, err := p.exchange(ctx, e, voters)
	if errors.Is(err, kerr.UnsupportedVersion) { // Kafka, or a node with this feature off; that is an answer too
		reply, err = liveness.Reply{From: e.To}, nil
	}
	p.update(func(d *liveness.Detector, nowMs int64) {
		if err == nil {
			d.Replied(e, reply, nowMs)
		} else {
			d.Failed(e, failureOf(err), nowMs)
		}
	})
}

func failureOf(err error) liveness.Failure {
	if unreachable, ok := errors.AsType[*transport.Unreachable](err); ok {
		err = unreachable.Err // the link has the node and the address
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return liveness.Failure{}
	}
	return liveness.Failure{Cause: brief.Text(err.Error(), maxCauseBytes), Refused: transport.Refused(err) || errors.As(err, new(*kerr.Error))}
}

var errNoAddress = errors.New("it has no address for that listener")

func (p *Pulses) exchange(ctx context.Context, e liveness.Envelope, voters []transport.Node) (liveness.Reply, error) {
	peer := noderpc.Peer{Client: p.o.Brokers, Node: transport.Node{ID: int32(e.To), Host: e.Endpoint.Host, Port: int(e.Endpoint.Port)}}
	call := pulseCall{ClusterID: p.o.ClusterID, Pulse: e.Pulse}
	if e.ToBroker {
		peer.Proof = noderpc.Prove(p.o.Image(), p.o.ID, e.To)
	} else {
		peer.Client, peer.Node = p.o.Voters, voters[slices.IndexFunc(voters, func(v transport.Node) bool { return v.ID == int32(e.To) })]
		call.Disks = p.o.Disks.report()
	}
	if peer.Node.Host == "" {
		return liveness.Reply{}, errNoAddress
	}
	ctx, cancel := context.WithTimeout(ctx, time.Duration(p.o.TimeoutMs)*time.Millisecond)
	defer cancel()
	var reply pulseReply
	sent := time.Now()
	err := noderpc.Sender(peer.Request).CallJSON(ctx, noderpc.Pulse, call, &reply)
	if err == nil && !e.ToBroker {
		p.o.Disks.hear(e.To, reply.Disks, time.Since(sent))
		p.o.Leaders.tell(reply.Leader)
	}
	return reply.Reply, err
}
