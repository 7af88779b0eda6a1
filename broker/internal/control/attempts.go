package control

import (
	"context"
	"net/http"
	"net/netip"
	"sync"
	"time"
)

const (
	failureWindow     = time.Minute
	failuresPerWindow = 10
	maxTrackedSources = 1 << 16 // further sources share one counter

	// maxConcurrentChecks bounds the CPU that password hashing takes, and by how much concurrent
	// attempts can exceed failuresPerWindow.
	maxConcurrentChecks = 4
)

var errTooManyFailures = &refusal{http.StatusTooManyRequests, "too many failed logins from your address: retry in a minute"}

// attempts limits failed logins per IPv4 address or IPv6 /64 network. It does not count per user,
// which would let anybody lock a user out.
type attempts struct {
	checking chan struct{}

	mu        sync.Mutex
	windowEnd time.Time
	failures  map[netip.Prefix]int
}

func newAttempts() *attempts { return &attempts{checking: make(chan struct{}, maxConcurrentChecks)} }

// try runs check, unless the source has failed too often.
func (a *attempts) try(ctx context.Context, from netip.Addr, check func() error) error {
	select {
	case a.checking <- struct{}{}:
		defer func() { <-a.checking }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if a.count(from, 0) >= failuresPerWindow {
		return errTooManyFailures
	}
	err := check()
	if err != nil {
		a.count(from, 1)
	}
	return err
}

// count adds n to a source's failures in the current window and returns the total.
func (a *attempts) count(from netip.Addr, n int) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	if now := time.Now(); !now.Before(a.windowEnd) {
		a.windowEnd, a.failures = now.Add(failureWindow), map[netip.Prefix]int{}
	}
	source := netip.PrefixFrom(from, min(from.BitLen(), 64)).Masked()
	if _, tracked := a.failures[source]; !tracked && len(a.failures) >= maxTrackedSources {
		source = netip.Prefix{}
	}
	a.failures[source] += n
	return a.failures[source]
}
