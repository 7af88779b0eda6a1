package login

import (
	"context"
	"crypto/sha256"
	"net/netip"
	"sync"
	"time"

	"sluice/internal/broker/security/authn"
)

// FailureWindow is the longest time for which failed logins block further ones.
const FailureWindow = time.Minute

const (
	maxAccountFailures = 10      // in a window, from one source
	maxSourceFailures  = 100     // in a window, for all accounts
	maxTracked         = 1 << 16 // sources, and accounts

	// maxConcurrentHashes bounds the CPU that password checks take, and by how much concurrent
	// guesses can exceed the limits on failures.
	maxConcurrentHashes = 4
)

// The mechanisms of a claim, as the audit log names them.
const (
	byPassword    = "Basic"
	byToken       = "Bearer"
	byCertificate = "TLS"
)

// A claim is who a caller says it is, before that is checked.
type claim struct {
	mechanism string
	name      string // the user, the whole token, or the certificate's subject
}

// An account is a claim made from one source, which is an IPv4 address or an IPv6 /64 network.
type account struct {
	source netip.Prefix
	claim  [sha256.Size]byte // a digest, because the caller chooses the length
}

func accountOf(from netip.Addr, c claim) account {
	source := netip.PrefixFrom(from, min(from.BitLen(), 64)).Masked()
	return account{source, sha256.Sum256([]byte(c.mechanism + " " + c.name))}
}

// attempts limits failed logins. Counting by user alone would let anybody lock a user out, and
// counting by source alone would let one user lock out everyone behind a proxy. So it counts each
// pair, and gives a source a larger limit that stops guessing across users.
type attempts struct {
	hashing chan struct{} // a semaphore

	mu        sync.Mutex
	windowEnd time.Time // both maps are emptied at the first use from then on
	// The failures in the window. A map gains no key once it has maxTracked, except the zero Prefix.
	bySource  map[netip.Prefix]int
	byAccount map[account]int
}

func newAttempts() *attempts { return &attempts{hashing: make(chan struct{}, maxConcurrentHashes)} }

// try runs check, unless the caller has failed too often. A refused attempt is not counted, so one
// account cannot use up its source's limit.
func (a *attempts) try(ctx context.Context, from netip.Addr, claimed claim, check func() (authn.Login, error)) (authn.Login, error) {
	// Only passwords take a slot: a token may wait seconds for the identity provider's keys. The slot
	// comes before the limit, so that a queued guess sees the failures of those ahead of it.
	if claimed.mechanism == byPassword {
		select {
		case a.hashing <- struct{}{}:
			defer func() { <-a.hashing }()
		case <-ctx.Done():
			return authn.Login{}, ctx.Err()
		}
	}
	who := accountOf(from, claimed)
	if a.isBlocked(who) {
		return authn.Login{}, ErrTooManyFailures
	}
	found, err := check()
	if err != nil {
		a.countFailure(who)
	}
	return found, err
}

func (a *attempts) isBlocked(who account) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.advanceWindowLocked()
	return a.byAccount[who] >= maxAccountFailures || a.bySource[a.sourceLocked(who)] >= maxSourceFailures
}

func (a *attempts) countFailure(who account) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.advanceWindowLocked()
	source := a.sourceLocked(who)
	if a.byAccount[who] == 0 && len(a.byAccount) >= maxTracked {
		// The account cannot be tracked, so its source gets only as many attempts as one account.
		a.bySource[source] += maxSourceFailures / maxAccountFailures
		return
	}
	a.byAccount[who]++
	a.bySource[source]++
}

func (a *attempts) advanceWindowLocked() {
	now := time.Now()
	if now.Before(a.windowEnd) {
		return
	}
	a.windowEnd = now.Add(FailureWindow)
	a.bySource = map[netip.Prefix]int{}
	a.byAccount = map[account]int{}
}

// sourceLocked returns the key of bySource. The sources that do not fit share the zero Prefix.
func (a *attempts) sourceLocked(who account) netip.Prefix {
	if a.bySource[who.source] == 0 && len(a.bySource) >= maxTracked {
		return netip.Prefix{}
	}
	return who.source
}
