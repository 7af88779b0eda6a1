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
	"go.uber.org/zap"

	"sluice/broker/node/diskwatch"
	"sluice/broker/node/liveness"
	"sluice/broker/peer/noderpc"
	"sluice/internal/wake"
	"sluice/replication/controller"
	"sluice/replication/metadata"
	"sluice/replication/transport"
)

// Pulses drives a liveness.Detector: it sends this node's pulses to the voters and, on a controller,
// receives those of other nodes. They also carry the reports of Disks. It is safe for concurrent use.
//
// A pulse must show that the process runs, whatever its disk does. So pulses have connections of their
// own, and neither Run nor Serve waits for the controller or for a log.
type Pulses struct {
	id        metadata.BrokerID
	clusterID string
	timeout   time.Duration
	client    *transport.Client
	disks     *Disks
	leaders   *Leaders
	nowMs     func() int64
	log       *zap.Logger
	wake      wake.Signal // capacity 1; makes Run tick early

	mu struct {
		sync.Mutex
		detector *liveness.Detector
		voters   []transport.Node // as the detector knows them
	}
}

var _ controller.Watcher = (*Pulses)(nil)

// pulseCall is the request of noderpc.Pulse. The cluster id protects against a voter's former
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

// NewPulses returns the pulses of a node. client connects to controller listeners, and nowMs is a
// monotonic clock.
func NewPulses(
	id metadata.BrokerID, clusterID string, timeoutMs int64, client *transport.Client, disks *Disks, leaders *Leaders, nowMs func() int64, log *zap.Logger,
) *Pulses {
	p := &Pulses{
		id: id, clusterID: clusterID, timeout: time.Duration(timeoutMs) * time.Millisecond,
		client: client, disks: disks, leaders: leaders, nowMs: nowMs, log: log, wake: wake.NewSignal(),
	}
	p.mu.detector = liveness.New(id, timeoutMs)
	return p
}

// SetVoters implements controller.Watcher.
func (p *Pulses) SetVoters(voters []transport.Node) {
	var ids []metadata.BrokerID
	for _, v := range voters {
		ids = append(ids, metadata.BrokerID(v.ID))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.voters = voters
	p.mu.detector.SetVoters(ids, p.nowMs())
	p.wake.Notify()
}

// Silent implements controller.Watcher.
func (p *Pulses) Silent() []metadata.Silence {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.detector.Silent(p.nowMs())
}

// Unanswered is liveness.Detector.Unanswered.
func (p *Pulses) Unanswered(inSession bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.detector.Unanswered(p.nowMs(), inSession)
}

// Serve answers noderpc.Pulse.
func (p *Pulses) Serve(payload []byte) ([]byte, error) {
	var call pulseCall
	if err := json.Unmarshal(payload, &call); err != nil {
		return nil, kerr.InvalidRequest
	}
	if call.ClusterID != p.clusterID {
		return nil, kerr.InconsistentClusterID
	}
	p.disks.hear(call.From, call.Disks, 0)
	reply := pulseReply{Disks: p.disks.reply(call.Disks)}
	if call.Disks.Troubled {
		reply.Leader = p.leaders.hint()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	reply.Reply = p.mu.detector.Receive(call.Pulse, p.nowMs())
	return json.Marshal(reply)
}

// Hurry sends the next pulses now.
func (p *Pulses) Hurry() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.detector.Hurry(p.nowMs())
	p.wake.Notify()
}

// A Fencer is the node's controller, as Pulses.Run uses it.
type Fencer interface {
	Image() *metadata.Image
	FenceSilent()
}

// Run sends pulses until ctx ends. On a node without other voters it sleeps.
func (p *Pulses) Run(ctx context.Context, fencer Fencer) {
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
		epoch := metadata.NoBrokerEpoch
		if self, registered := fencer.Image().Broker(p.id); registered {
			epoch = self.Epoch
		}
		p.mu.Lock()
		nowMs := p.nowMs()
		envelopes := p.mu.detector.Tick(epoch, nowMs)
		voters, nextMs := p.mu.voters, p.mu.detector.NextMs()
		p.mu.Unlock()
		for _, e := range envelopes {
			to := voters[slices.IndexFunc(voters, func(v transport.Node) bool { return v.ID == int32(e.To) })]
			sending.Go(func() {
				if p.send(ctx, to, e) {
					fencer.FenceSilent()
				}
			})
		}
		if nextMs != math.MaxInt64 {
			timer.Reset(time.Duration(nextMs-nowMs) * time.Millisecond)
		}
	}
}

var errNoAddress = errors.New("the voter's address is unknown")

// send sends one pulse, and reports whether the reply is evidence of a silent broker.
func (p *Pulses) send(ctx context.Context, to transport.Node, e liveness.Envelope) (witnessed bool) {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	var reply pulseReply
	sent, err := time.Now(), errNoAddress
	if to.Host != "" {
		call := pulseCall{p.clusterID, e.Pulse, p.disks.report()}
		err = noderpc.Sender(noderpc.Peer{Client: p.client, Node: to}.Request).CallJSON(ctx, noderpc.Pulse, call, &reply)
	}
	if err == nil {
		p.disks.hear(e.To, reply.Disks, time.Since(sent))
		p.leaders.tell(reply.Leader)
	} else {
		p.log.Debug("pulse failed", zap.Stringer("voter", to), zap.Error(err))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	nowMs := p.nowMs()
	switch {
	case err == nil:
		witnessed = p.mu.detector.Replied(e, reply.Reply)
	case errors.Is(err, kerr.UnsupportedVersion):
		p.mu.detector.Unsupported(e, nowMs)
	case transport.Refused(err), errors.As(err, new(*kerr.Error)):
		p.mu.detector.Refused(e)
	default:
		p.mu.detector.Failed(e)
	}
	if p.mu.detector.NextMs() <= nowMs {
		p.wake.Notify()
	}
	return witnessed
}
