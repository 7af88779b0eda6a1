package localclient

import (
	"context"
	"sync"
	"time"

	"sluice/internal/clock"
)

// throttles enforces the pauses that quotas demand. A broker would mute the connection, but a
// service may create a client for each of its own requests, so here a pause outlasts the client.
type throttles struct {
	clock clock.Clock

	mu sync.Mutex
	// until holds the end of each pause in progress, as a reading of clock.Elapsed. A timer removes
	// an entry when its pause is over.
	until map[caller]time.Duration
}

// A caller is what a pause applies to. It includes the API, so that a user who has produced too much
// can still read.
type caller struct {
	broker         int32
	user, clientID string
	api            int16
}

// pause makes the caller's requests wait for d from now.
func (t *throttles) pause(c caller, d time.Duration) {
	if d <= 0 {
		return
	}
	end := t.clock.Elapsed() + d
	t.mu.Lock()
	defer t.mu.Unlock()
	if end <= t.until[c] {
		return
	}
	if t.until == nil {
		t.until = map[caller]time.Duration{}
	}
	t.until[c] = end
	t.clock.AfterFunc(d, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.until[c] == end { // otherwise a longer pause has replaced this one
			delete(t.until, c)
		}
	})
}

// wait returns once the caller has no pause, or with the error of ctx.
func (t *throttles) wait(ctx context.Context, c caller) error {
	for {
		t.mu.Lock()
		left := t.until[c] - t.clock.Elapsed()
		t.mu.Unlock()
		if left <= 0 {
			return nil
		}
		if err := clock.Sleep(ctx, t.clock, left); err != nil {
			return err
		}
	}
}
