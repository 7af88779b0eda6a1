// Package lifecycle keeps a node registered with the active controller (KIP-631, KIP-919), carries
// the node's requests to it, and sends the node's pulses to the voters.
//
// A broker calls Register, Unfence, Run and Leave, in that order. At most one heartbeat is in
// flight, and no ordinary heartbeat follows a shutdown request, because it would unfence the broker
// again. Epoch, Unfenced, InSession, HeartbeatNow and Channel.Request are safe for concurrent use.
package lifecycle

import (
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/broker/config"
	"sluice/broker/node/feature"
	"sluice/broker/peer/noderpc"
	"sluice/internal/retry"
	"sluice/internal/wake"
	"sluice/protocol/ext/bucket"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/uuid"
	"sluice/replication/isr"
	"sluice/replication/lastrun"
	"sluice/replication/metadata"
	"sluice/storage/checkpoint"
	"sluice/storage/logdir"
)

// Broker is a broker's cluster membership: it registers once, then sends heartbeats.
type Broker struct {
	nodeID     metadata.BrokerID
	controller Requester
	image      func() *metadata.Image
	applied    func() int64       // offset of the last applied metadata record
	cordoned   func() []uuid.UUID // cordoned log directories; nil if unsupported
	dirs       logdir.Dirs
	log        *zap.Logger

	interval            time.Duration // between heartbeats
	session             time.Duration // timeout of one heartbeat
	registrationTimeout time.Duration
	failureTimeout      time.Duration // deadline for reporting a failed log directory
	controlledShutdown  bool
	kick                wake.Signal // requests an immediate heartbeat

	epoch    atomic.Int64 // metadata.NoBrokerEpoch until a registration succeeds, then the latest one's
	unfenced atomic.Bool  // as the latest heartbeat response said; cleared if the registration is gone
	// wantsFence is what the heartbeats ask for; see WantFence.
	wantsFence atomic.Bool
	// answered is the time of the latest heartbeat response, or nil before the first.
	answered atomic.Pointer[time.Time]

	beating struct {
		turn    chan struct{} // held during a heartbeat; a channel so that waiters can cancel
		leaving bool          // a heartbeat has asked for shutdown; never cleared, so none retracts that
		// failed maps each failed log directory to the time of the first attempt to report it, or
		// to the zero time once the controller has acknowledged the failure.
		failed map[*logdir.Dir]time.Time
	}
}

// A Requester sends requests to the active controller.
type Requester interface {
	Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error)
}

// NewBroker returns an unregistered broker.
func NewBroker(
	c *config.Broker, controller Requester, image func() *metadata.Image, applied func() int64,
	cordoned func() []uuid.UUID, dirs logdir.Dirs, log *zap.Logger,
) *Broker {
	b := &Broker{
		nodeID: metadata.BrokerID(c.NodeID), controller: controller, image: image, applied: applied, cordoned: cordoned, dirs: dirs, log: log,
		interval:            time.Duration(max(c.BrokerHeartbeatIntervalMs, 1)) * time.Millisecond,
		session:             time.Duration(c.BrokerSessionTimeoutMs) * time.Millisecond,
		registrationTimeout: time.Duration(c.InitialRegistrationTimeoutMs) * time.Millisecond,
		failureTimeout:      time.Duration(min(c.LogDirFailureTimeoutMs, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond,
		controlledShutdown:  c.ControlledShutdownEnable,
		kick:                wake.NewSignal(),
	}
	b.epoch.Store(int64(metadata.NoBrokerEpoch))
	b.beating.turn, b.beating.failed = make(chan struct{}, 1), map[*logdir.Dir]time.Time{}
	return b
}

// Unfenced reports whether the last heartbeat response unfenced the broker.
func (b *Broker) Unfenced() bool { return b.unfenced.Load() }

// InSession reports whether a heartbeat has been answered within the broker's session timeout.
func (b *Broker) InSession() bool {
	at := b.answered.Load()
	return at != nil && time.Since(*at) <= b.session
}

// Epoch returns the broker epoch, or metadata.NoBrokerEpoch before registration.
func (b *Broker) Epoch() metadata.BrokerEpoch {
	return metadata.BrokerEpoch(b.epoch.Load())
}

// Register registers the broker, fenced, with the given advertised listeners. It returns when the
// local metadata image contains the registration.
func (b *Broker) Register(ctx context.Context, c *config.Broker, listeners []config.Listener, clusterID string, last lastrun.Run, random io.Reader) error {
	req, err := b.request(c, listeners, clusterID, random)
	if err != nil {
		return err
	}
	last.Declare(req)
	if err := b.tryRegister(ctx, req); err != nil {
		return err
	}
	return retry.Every(catchUpInterval).Until(ctx, func() bool {
		self, known := b.image().Broker(b.nodeID)
		return known && self.Epoch >= b.Epoch()
	})
}

func (b *Broker) request(c *config.Broker, listeners []config.Listener, clusterID string, random io.Reader) (*kmsg.BrokerRegistrationRequest, error) {
	incarnation, err := uuid.New(random)
	if err != nil {
		return nil, err
	}
	req := kmsg.NewPtrBrokerRegistrationRequest()
	req.BrokerID, req.ClusterID, req.IncarnationID = int32(b.nodeID), clusterID, incarnation
	if c.BrokerRack != "" {
		req.Rack = &c.BrokerRack
	}
	for _, l := range listeners {
		registered := kmsg.NewBrokerRegistrationRequestListener()
		registered.Name, registered.Host, registered.Port, registered.SecurityProtocol = l.Name, l.Host, uint16(l.Port), l.SecurityProtocol.ID()
		req.Listeners = append(req.Listeners, registered)
	}
	for _, f := range feature.Served() {
		req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max})
	}
	for _, name := range []string{noderpc.ProofFeature, owntopic.SealFeature, mirror.Feature} {
		req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{Name: name})
	}
	if !c.CommitsAlone() {
		req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{Name: isr.MinimumFeature})
	}
	if replicas := c.ChosenReplicas(); replicas > 0 {
		req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{Name: metadata.FeatureDefaultReplicas, MaxSupportedVersion: replicas})
	}
	writer := kmsg.BrokerRegistrationRequestFeature{Name: bucket.WriterFeature}
	if remote := c.Remote(); remote != nil && remote.Store != nil && !remote.ReadOnly {
		writer.MaxSupportedVersion = 1
	}
	req.Features = append(req.Features, writer)
	for _, d := range b.dirs.Live() {
		req.LogDirs = append(req.LogDirs, d.ID())
	}
	slices.SortFunc(req.LogDirs, func(a, b [16]byte) int { return slices.Compare(a[:], b[:]) })
	return req, nil
}

// registrationBackoff is the initial retry delay, doubled after each rejection. It is short because
// the controller quickly detects that a previous incarnation was killed.
const registrationBackoff = 25 * time.Millisecond

// tryRegister retries for initial.broker.registration.timeout.ms: the controllers may still be
// starting, or the session of a previous incarnation may not have expired.
func (b *Broker) tryRegister(ctx context.Context, req *kmsg.BrokerRegistrationRequest) error {
	trying, cancel := context.WithTimeout(ctx, b.registrationTimeout)
	defer cancel()
	refused := fmt.Errorf("no controller responded: are the controllers in controller.quorum.voters or "+
		"controller.quorum.bootstrap.servers running, and do they have the cluster.id in %s/%s? "+
		"The log's warnings say why connections have failed", b.dirs[0].Path(), checkpoint.MetaPropertiesFile)
	longest := min(b.interval, b.session/4)
	backoff := retry.Policy{First: min(registrationBackoff, longest), Max: longest}
	logged := false
	for attempt := range backoff.Loop(trying) {
		req.Version = 0
		reply, err := b.controller.Request(trying, req)
		if trying.Err() != nil {
			break
		}
		if err != nil {
			return fmt.Errorf("this broker cannot join the cluster: %w", err)
		}
		resp := reply.(*kmsg.BrokerRegistrationResponse)
		if resp.ErrorCode == 0 {
			b.epoch.Store(resp.BrokerEpoch)
			return nil
		}
		var final bool
		refused, final = b.refusal(kerr.ErrorForCode(resp.ErrorCode), req)
		if final {
			return fmt.Errorf("this broker cannot join the cluster: %w", refused)
		}
		if !logged && backoff.First<<(attempt-1) >= longest { // a short wait is normal
			logged = true
			b.log.Warn("waiting to join the cluster", zap.Error(refused))
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return fmt.Errorf("this broker could not join the cluster within %s: %w", b.registrationTimeout, refused)
}

// refusal explains a registration error to the operator and reports whether it is permanent.
func (b *Broker) refusal(err error, req *kmsg.BrokerRegistrationRequest) (explained error, final bool) {
	switch err {
	case kerr.DuplicateBrokerRegistration:
		return fmt.Errorf("another broker with node.id %d is alive in this cluster: give each its own node.id; one that was killed counts as alive for %s (%w)", b.nodeID, b.session, err), false
	case kerr.InconsistentClusterID:
		return fmt.Errorf("the log directories belong to the cluster %s, the controllers to another: point this node at its own cluster's controllers, "+
			"correct a damaged %s/%s, or give it empty directories (%w)", req.ClusterID, b.dirs[0].Path(), checkpoint.MetaPropertiesFile, err), true
	case kerr.UnsupportedVersion:
		return fmt.Errorf("the cluster has finalized an unsupported feature level: `sluice migrate check` names it and the remedy (%w)", err), true
	case kerr.InvalidRegistration:
		return fmt.Errorf("the controller does not accept the log directories: is one of them a copy of another broker's? (%w)", err), true
	}
	return err, false
}
