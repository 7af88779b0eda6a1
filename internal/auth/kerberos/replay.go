package kerberos

import (
	"crypto/sha256"
	"errors"
	"maps"
	"sync"
	"time"
)

// The limits on the authenticators that carry the same minute. The first keeps one principal from
// using up the second.
const (
	maxLoginsPerPrincipal = 1 << 16
	maxLogins             = 1 << 18
)

// ErrTooManyLogins refuses a valid login because the replay cache is full.
var ErrTooManyLogins = errors.New("too many Kerberos logins in one minute")

// A ReplayCache remembers each accepted authenticator for as long as its time is within the clock
// skew. It never forgets one earlier: when it is full, it refuses. The zero value is ready to use.
type ReplayCache struct {
	mu      sync.Mutex
	minutes map[int64]*minute // by the client's time in Unix minutes, which a replay cannot change
}

type minute struct {
	seen   map[[16]byte]struct{} // digests of the encrypted authenticators
	logins map[string]int        // by principal; the sum is len(seen)
}

// add records an authenticator that a client made at the given time. It first forgets those made
// before oldest, which the caller refuses anyway.
func (c *ReplayCache) add(client string, ciphertext []byte, made, oldest time.Time) error {
	sum := sha256.Sum256(ciphertext)
	digest := [16]byte(sum[:])
	c.mu.Lock()
	defer c.mu.Unlock()
	// One more minute is kept, because a concurrent login may have read the clock before this one.
	maps.DeleteFunc(c.minutes, func(at int64, _ *minute) bool { return at < unixMinute(oldest)-1 })
	m := c.minuteLocked(unixMinute(made))
	if _, replayed := m.seen[digest]; replayed {
		return errors.New("the authenticator is a replay")
	}
	if m.logins[client] >= maxLoginsPerPrincipal || len(m.seen) >= maxLogins {
		return ErrTooManyLogins
	}
	m.seen[digest] = struct{}{}
	m.logins[client]++
	return nil
}

func (c *ReplayCache) minuteLocked(at int64) *minute {
	if c.minutes == nil {
		c.minutes = map[int64]*minute{}
	}
	if c.minutes[at] == nil {
		c.minutes[at] = &minute{seen: map[[16]byte]struct{}{}, logins: map[string]int{}}
	}
	return c.minutes[at]
}

func unixMinute(t time.Time) int64 { return t.Unix() / 60 }
