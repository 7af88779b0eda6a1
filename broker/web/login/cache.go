package login

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"runtime"
	"sync"
	"weak"

	"sluice/broker/security/authn"
)

const maxCachedUsers = 4096

// A passwordCache remembers each user's last verified password, because checking one against a SCRAM
// credential takes thousands of hash rounds. Only a success adds an entry, so guesses evict nothing.
//
// Entries do not expire. Instead, each hit is compared with the account as it is now, so the request
// after a change of password or the user's deletion is verified in full.
type passwordCache struct {
	key []byte // of the digests; random, so that they mean nothing outside this process
	// hashing has a token for each verification in progress, so that guesses get at most half of the cores.
	hashing chan struct{}

	mu     sync.Mutex
	byUser map[string]verifiedPassword // has at most maxCachedUsers entries
}

type verifiedPassword struct {
	digest []byte      // the password itself is not kept
	login  authn.Login // names the SCRAM credential that matched, if one did
	// by verified the password. PLAIN accounts are fixed for an Authenticator's life, so they have
	// not changed while it is the same. The pointer is weak so as not to retain a stopped node.
	by weak.Pointer[authn.Authenticator]
}

func newPasswordCache() *passwordCache {
	hashing := make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))
	return &passwordCache{key: []byte(rand.Text()), hashing: hashing, byUser: map[string]verifiedPassword{}}
}

// check is a.CheckPassword. A cache serves one listener.
func (p *passwordCache) check(ctx context.Context, a *authn.Authenticator, listener, user, password string) (authn.Login, error) {
	digest := p.digest(user, password)
	cached := p.get(user)
	if hmac.Equal(cached.digest, digest) && cached.by.Value() == a && !a.Revoked(cached.login) {
		return cached.login, nil
	}
	select {
	case p.hashing <- struct{}{}:
		defer func() { <-p.hashing }()
	case <-ctx.Done():
		return authn.Login{}, ctx.Err()
	}
	found, err := a.CheckPassword(listener, user, password)
	if err == nil {
		p.put(user, verifiedPassword{digest: digest, login: found, by: weak.Make(a)})
	}
	return found, err
}

// digest includes the user, so that equal passwords do not show as equal digests.
func (p *passwordCache) digest(user, password string) []byte {
	mac := hmac.New(sha256.New, p.key)
	mac.Write([]byte(user + "\x00" + password))
	return mac.Sum(nil)
}

func (p *passwordCache) get(user string) verifiedPassword {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.byUser[user]
}

// put evicts an arbitrary user if the cache is full.
func (p *passwordCache) put(user string, verified verifiedPassword) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.byUser, user)
	for other := range p.byUser {
		if len(p.byUser) < maxCachedUsers {
			break
		}
		delete(p.byUser, other)
	}
	p.byUser[user] = verified
}
