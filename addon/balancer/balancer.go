// Package balancer is the driver of automatic balancing. Package auto has the rules.
//
// It sends its requests as the node, so it needs no right besides CLUSTER_ACTION. One goroutine calls
// Step and EndTurn. The other methods are safe for concurrent use.
package balancer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/addon/balancer/auto"
	"sluice/broker/backend"
	"sluice/broker/config"
	"sluice/broker/metrics"
	"sluice/broker/service"
	"sluice/internal/clock"
	"sluice/internal/retry"
	"sluice/protocol/kafkaerr"
	"sluice/replication/balance"
	"sluice/replication/metadata"
	"sluice/replication/movelist"
)

const (
	tickInterval   = time.Second
	logDirsTimeout = 10 * time.Second
	roundTimeout   = 30 * time.Second
)

// Options connects a Balancer to its node.
type Options struct {
	NodeID     int32
	Config     func() *config.Broker
	Image      func() *metadata.Image
	Controller interface {
		Request(context.Context, kmsg.Request) (kmsg.Response, error)
	}
	Brokers backend.Peers // including this one
	Log     *zap.Logger
}

// Balancer runs a broker's auto.Machine.
type Balancer struct {
	Options
	clock   clock.Clock  // the system's
	machine auto.Machine // only the steps use it; EndTurn resets it

	mu       sync.Mutex
	absences auto.Absences    // as of the last Apply; nil while the balancer is not needed
	status   balance.Status   // the machine's, as of its last step
	started  map[string]int64 // the moves since the start, by reason
}

// New returns a Balancer that does nothing until Step.
func New(o Options) *Balancer {
	return &Balancer{Options: o, clock: clock.System(), machine: auto.Machine{Self: o.NodeID}, started: map[string]int64{}}
}

// Needed reports whether any broker should be in charge.
func (b *Balancer) Needed(image *metadata.Image) bool {
	return auto.Needed(image, b.Config().Balance().Enable)
}

// Apply follows the absences of brokers, for the time when this one is in charge.
func (b *Balancer) Apply(image *metadata.Image) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.Needed(image) {
		b.absences = b.absences.Next(image, b.nowMs())
	} else {
		b.absences = nil
	}
}

func (b *Balancer) settings() auto.Settings {
	c := b.Config().Balance()
	policy := balance.DefaultPolicy()
	policy.TolerancePercent, policy.MaxDiskPercent, policy.MaxDownPercent = c.TolerancePercent, c.MaxDiskPercent, c.MaxDownPercent
	policy.Excluded = c.ExcludedTopics
	return auto.Settings{Enabled: c.Enable, IntervalMs: c.IntervalMs, GoneMs: c.GoneMs, Policy: policy}
}

func (b *Balancer) nowMs() int64 { return b.clock.Elapsed().Milliseconds() }

// Step runs a round if one is due. It reports the error of a round until the next.
func (b *Balancer) Step(ctx context.Context) (_ service.Due, err error) {
	if b.machine.Absences == nil { // the turn has just begun
		b.mu.Lock()
		b.machine.Absences = b.absences
		b.mu.Unlock()
	}
	image, settings := b.Image(), b.settings()
	b.machine.Observe(image, settings, b.nowMs())
	if b.machine.Due(image, settings, b.nowMs()) {
		if err := b.round(ctx); err != nil {
			b.machine.Failed(err)
		}
	}
	b.publish()
	if failure := b.machine.Status().Error; failure != "" {
		err = errors.New("cannot " + failure)
	}
	return service.After(tickInterval), err
}

// EndTurn forgets what only the broker in charge knows.
func (b *Balancer) EndTurn() {
	b.machine = auto.Machine{Self: b.NodeID}
	b.publish()
}

func (b *Balancer) publish() {
	status := b.machine.Status()
	b.mu.Lock()
	defer b.mu.Unlock()
	if status.Waiting != "" && status.Waiting != b.status.Waiting {
		b.Log.Info("balancing waits", zap.String("reason", status.Waiting))
	}
	b.status = status
}

func (b *Balancer) round(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	dirs := b.describeLogDirs(ctx)
	round := b.machine.Decide(b.Image(), dirs, b.settings(), b.nowMs())
	if round.Record != nil {
		if err := b.record(ctx, round); err != nil {
			return fmt.Errorf("store %s: %w", movelist.Config, err)
		}
	}
	moves := b.machine.Moves(round, b.Image())
	b.announce(moves)
	requests := balance.NewRequests(moves)
	var err error
	if requests.Reassign != nil {
		err = refused(b.Controller.Request(ctx, requests.Reassign))
	}
	if requests.Elect != nil {
		err = cmp.Or(err, refused(b.Controller.Request(ctx, requests.Elect)))
	}
	for _, t := range requests.Transfers {
		err = cmp.Or(err, refused(b.Brokers.Request(ctx, metadata.BrokerID(t.Broker), t.Request)))
	}
	return err
}

// describeLogDirs omits the brokers that do not respond.
func (b *Balancer) describeLogDirs(ctx context.Context) auto.LogDirs {
	ctx, cancel := context.WithTimeout(ctx, logDirsTimeout)
	defer cancel()
	serving := auto.Serving(b.Image())
	responses := make([]kmsg.Response, len(serving))
	var asking sync.WaitGroup
	for i, id := range serving {
		asking.Go(func() {
			if response, err := b.Brokers.Request(ctx, metadata.BrokerID(id), kmsg.NewPtrDescribeLogDirsRequest()); err == nil {
				responses[i] = response
			}
		})
	}
	asking.Wait()
	dirs := auto.LogDirs{}
	for i, id := range serving {
		dirs[id], _ = responses[i].(*kmsg.DescribeLogDirsResponse)
	}
	return dirs
}

// record stores the move list, and waits until this broker's metadata has it.
func (b *Balancer) record(ctx context.Context, round auto.Round) error {
	response, err := b.Controller.Request(ctx, round.Record)
	if err != nil {
		return err
	}
	for _, r := range response.(*kmsg.IncrementalAlterConfigsResponse).Resources {
		err = cmp.Or(err, kafkaerr.FromResponse(r.ErrorCode, r.ErrorMessage))
	}
	if err != nil {
		return err
	}
	return retry.Every(10*time.Millisecond).Until(ctx, func() bool { return round.Recorded(b.Image()) })
}

func refused(response kmsg.Response, err error) error {
	if err != nil {
		return fmt.Errorf("move partitions: %w", err)
	}
	refusal := balance.FirstRefusal(response)
	if err := kafkaerr.FromResponse(refusal.Code, refusal.Message); err != nil {
		return fmt.Errorf("move %s: %w", refusal.Subject(), err)
	}
	return nil
}

// announce logs and counts the moves.
func (b *Balancer) announce(moves []balance.Move) {
	racks := map[int32]string{}
	for registered := range b.Image().Brokers() {
		racks[int32(registered.ID)] = registered.Rack
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, m := range moves {
		log := b.Log.With(zap.String("topic", m.Topic), zap.Int32("partition", m.Partition))
		switch t := m.Transfer; {
		case m.Replicas == nil:
			log.Info("a new replica's broker is gone or lacks the space; cancelling the move")
			continue
		case t != nil:
			log.Info("moving a replica to another disk", zap.Int32("broker", t.Broker), zap.String("from", t.From), zap.String("to", t.To), zap.Int64("bytes", m.Bytes))
		default:
			for _, warning := range balance.Weakened([]balance.Placement{m.Placement}, racks) {
				log.Warn("the move reduces protection; add a broker to the rack that is given up", zap.String("effect", warning))
			}
			log.Info("moving a partition", zap.String("reason", string(m.Reason)), zap.Int32s("from", m.Before), zap.Int32s("to", m.Replicas), zap.Int64("bytes", m.Bytes))
		}
		b.started[string(m.Reason)]++
	}
}

// Status returns the current settings, and the outcome of the last round.
func (b *Balancer) Status() balance.Status {
	settings := b.settings()
	b.mu.Lock()
	defer b.mu.Unlock()
	status := b.status
	settings.Policy.Hold = status.Policy.Hold
	status.Enabled, status.Policy = settings.Enabled, settings.Policy
	return status
}

// Metrics returns nil while balancing is off.
func (b *Balancer) Metrics() *metrics.Balancer {
	status := b.Status()
	if !status.Enabled && !status.InCharge {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return &metrics.Balancer{
		InCharge: status.InCharge, Paused: status.Paused, Moving: status.Moving, Obstacles: len(status.Obstacles),
		StalledMs: status.StalledMs, Started: maps.Clone(b.started),
	}
}
