package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/internal/retry"
)

// errLeaving rejects an ordinary heartbeat after shutdown was requested.
var errLeaving = errors.New("this broker is leaving the cluster")

// beat sends one heartbeat.
func (b *Broker) beat(ctx context.Context, wantShutdown bool) (*kmsg.BrokerHeartbeatResponse, error) {
	select {
	case b.beating.turn <- struct{}{}:
		defer func() { <-b.beating.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if wantShutdown {
		b.beating.leaving = true
	} else if b.beating.leaving {
		return nil, errLeaving
	}
	req := kmsg.NewPtrBrokerHeartbeatRequest()
	req.BrokerID, req.BrokerEpoch = int32(b.nodeID), b.epoch.Load()
	req.CurrentMetadataOffset = b.applied()
	req.WantShutdown, req.WantFence = wantShutdown, b.wantsFence.Load()
	for _, d := range b.dirs {
		if d.Failure() == nil || d.ID().IsZero() { // a directory that never opened is not registered
			continue
		}
		req.OfflineLogDirs = append(req.OfflineLogDirs, d.ID())
		if _, known := b.beating.failed[d]; !known {
			b.beating.failed[d] = time.Now()
		}
	}
	if cordoned := b.cordoned(); cordoned != nil {
		req.CordonedLogDirs = make([][16]byte, 0, len(cordoned))
		for _, id := range cordoned {
			req.CordonedLogDirs = append(req.CordonedLogDirs, id)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, b.session)
	defer cancel()
	reply, err := b.controller.Request(ctx, req)
	if err != nil {
		return nil, err
	}
	resp := reply.(*kmsg.BrokerHeartbeatResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		if unregistered(err) {
			b.unfenced.Store(false)
		}
		return nil, err
	}
	b.unfenced.Store(!resp.IsFenced)
	b.answered.Store(new(time.Now()))
	for d := range b.beating.failed {
		b.beating.failed[d] = time.Time{}
	}
	return resp, nil
}

// unregistered reports whether the broker was unregistered or replaced by another process with its
// id. It then leads no partition until it restarts.
func unregistered(err error) bool {
	return errors.Is(err, kerr.StaleBrokerEpoch) || errors.Is(err, kerr.BrokerIDNotRegistered)
}

// catchUpInterval is the polling interval while a broker joins or leaves.
const catchUpInterval = 10 * time.Millisecond

// Unfence sends heartbeats until the controller unfences the broker.
func (b *Broker) Unfence(ctx context.Context) error {
	for range retry.Every(catchUpInterval).Loop(ctx) {
		_, err := b.beat(ctx, false)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			b.log.Warn("broker heartbeat failed", zap.Error(err))
		case b.unfenced.Load():
			return nil
		}
	}
	return ctx.Err()
}

// checkFailuresReported fails if a log directory failure has gone unreported for
// log.dir.failure.timeout.ms. The controller still lists this broker as the leader of partitions
// that it cannot serve, so the broker must stop.
func (b *Broker) checkFailuresReported() error {
	b.beating.turn <- struct{}{}
	defer func() { <-b.beating.turn }()
	for _, d := range b.dirs {
		if since := b.beating.failed[d]; !since.IsZero() && time.Since(since) >= b.failureTimeout {
			return fmt.Errorf("could not report failed log directory %s to the controller within %s", d.Path(), b.failureTimeout)
		}
	}
	return nil
}

// Run sends heartbeats until ctx ends.
func (b *Broker) Run(ctx context.Context) error {
	tick := time.NewTicker(b.interval)
	defer tick.Stop()
	var sooner <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		case <-b.kick:
		case <-sooner:
		}
		sooner = nil
		switch resp, err := b.beat(ctx, false); {
		case errors.Is(err, errLeaving), ctx.Err() != nil:
			return nil
		case err != nil:
			b.log.Warn("broker heartbeat failed", zap.Error(err))
		case resp.IsFenced && !b.wantsFence.Load(): // only a heartbeat unfences it
			sooner = time.After(b.interval / 4)
		}
		if err := b.checkFailuresReported(); err != nil {
			return err
		}
	}
}

// HeartbeatNow makes Run send the next heartbeat immediately.
func (b *Broker) HeartbeatNow() {
	b.kick.Notify()
}

// WantFence asks the controller to fence the broker, or to unfence it again. The session goes on. It
// does not block, and is safe for concurrent use.
func (b *Broker) WantFence(want bool) {
	if b.wantsFence.Swap(want) != want {
		b.HeartbeatNow()
	}
}

// leaveTimeout bounds the wait for an active controller during a controlled shutdown.
const leaveTimeout = 3 * time.Second

// Leave performs a controlled shutdown, if enabled: the controller moves leadership elsewhere.
func (b *Broker) Leave(ctx context.Context) error {
	if !b.controlledShutdown {
		return nil
	}
	for range retry.Every(catchUpInterval).Loop(ctx) {
		attempt, cancel := context.WithTimeout(ctx, leaveTimeout)
		resp, err := b.beat(attempt, true)
		cancel()
		switch {
		case errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil:
			b.log.Warn("no response from an active controller; skipping controlled shutdown")
			return nil
		case unregistered(err):
			return nil // the broker leads nothing
		case err != nil:
			return fmt.Errorf("controlled shutdown: %w", err)
		}
		if resp.ShouldShutdown {
			return nil
		}
	}
	return fmt.Errorf("controlled shutdown: %w", ctx.Err())
}
