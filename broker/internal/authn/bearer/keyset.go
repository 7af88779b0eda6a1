package bearer

import (
	"context"
	"crypto/rsa"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"
	"go.uber.org/zap"

	"sluice/internal/clock"
	"sluice/internal/oauth"
	"sluice/internal/textfile"
)

const (
	maxKeySetBytes = 1 << 20
	minRSABits     = 2048 // RFC 7518, section 3.3

	// minReloadInterval limits the reloads that tokens with unknown key ids can cause. It is also
	// how often a file is read, and how soon a failed refresh is retried.
	minReloadInterval = 10 * time.Second
)

// KeySetOptions configure a KeySet.
type KeySetOptions struct {
	URL                          string
	Refresh, Backoff, MaxBackoff time.Duration
	HTTP                         *http.Client
	Clock                        clock.Clock
	Log                          *zap.Logger
}

// KeySet caches a provider's public keys (RFC 7517). A failed reload keeps the previous keys.
type KeySet struct {
	options KeySetOptions
	path    string // for a file URL
	keys    atomic.Pointer[[]jose.JSONWebKey]

	loading      chan struct{} // a lock that a waiter can abandon
	nextOnDemand time.Duration // guarded by loading
}

// OpenKeySet loads the keys. It retries an HTTP endpoint for up to MaxBackoff.
func OpenKeySet(ctx context.Context, o KeySetOptions) (*KeySet, error) {
	_, path, err := oauth.ParseEndpoint(o.URL)
	if err != nil {
		return nil, err
	}
	s := &KeySet{options: o, path: path, loading: make(chan struct{}, 1)}
	deadline := o.Clock.Elapsed() + o.MaxBackoff
	for backoff := max(o.Backoff, time.Millisecond); ; backoff *= 2 {
		if err = s.load(ctx); err == nil {
			break
		}
		left := deadline - o.Clock.Elapsed()
		if path != "" || left <= 0 || clock.Sleep(ctx, o.Clock, min(backoff, left)) != nil {
			return nil, err
		}
	}
	if len(s.cached("")) == 0 {
		return nil, errors.New("the key set has no RSA (2048 bits or more), EC or Ed25519 signing key")
	}
	return s, nil
}

// Run refreshes the keys until ctx ends.
func (s *KeySet) Run(ctx context.Context) {
	for failed := false; ; {
		interval := max(s.options.Refresh, time.Second)
		if failed || s.path != "" {
			interval = min(interval, minReloadInterval)
		}
		if clock.Sleep(ctx, s.options.Clock, interval) != nil {
			return
		}
		s.locked(ctx, func() { failed = !s.reload(ctx) })
	}
}

// find returns the keys with the given id. An unknown id may mean a rotation, so it reloads.
func (s *KeySet) find(ctx context.Context, id string) []jose.JSONWebKey {
	if keys := s.cached(id); len(keys) > 0 {
		return keys
	}
	s.locked(ctx, func() {
		if s.options.Clock.Elapsed() >= s.nextOnDemand {
			s.reload(context.WithoutCancel(ctx)) // a client must not use up the attempt by disconnecting
			s.nextOnDemand = s.options.Clock.Elapsed() + minReloadInterval
		}
	})
	return s.cached(id)
}

// cached returns the keys with the given id, or all keys for a token that names none.
func (s *KeySet) cached(id string) []jose.JSONWebKey {
	return slices.DeleteFunc(slices.Clone(*s.keys.Load()), func(key jose.JSONWebKey) bool { return id != "" && key.KeyID != id })
}

func (s *KeySet) locked(ctx context.Context, f func()) {
	select {
	case s.loading <- struct{}{}:
		defer func() { <-s.loading }()
		f()
	case <-ctx.Done():
	}
}

func (s *KeySet) reload(ctx context.Context) (ok bool) {
	err := s.load(ctx)
	if err != nil && ctx.Err() == nil {
		s.options.Log.Warn("cannot reload JWKS; keeping the previous keys", zap.Error(err))
	}
	return err == nil
}

func (s *KeySet) load(ctx context.Context) error {
	document, err := s.read(ctx)
	if err != nil {
		return err
	}
	keys, err := parseKeySet(document)
	if err == nil {
		s.keys.Store(&keys)
	}
	return err
}

func (s *KeySet) read(ctx context.Context) ([]byte, error) {
	if s.path != "" {
		return textfile.ReadFile(s.path, maxKeySetBytes)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.options.URL, nil)
	if err != nil {
		return nil, err
	}
	response, err := s.options.HTTP.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }() // only read
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the endpoint responded with status %d", response.StatusCode)
	}
	return textfile.ReadAll(response.Body, maxKeySetBytes)
}

// parseKeySet returns the public signing keys. It skips all others, as RFC 7517 asks.
func parseKeySet(document []byte) ([]jose.JSONWebKey, error) {
	var set struct{ Keys []json.RawMessage }
	err := json.Unmarshal(document, &set)
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		return nil, fmt.Errorf("invalid JSON at byte %d: %w", syntax.Offset, err)
	}
	if err != nil || set.Keys == nil {
		return nil, errors.New(`not a JWKS: want a JSON object with a "keys" array`)
	}
	var keys []jose.JSONWebKey
	for _, raw := range set.Keys {
		var key jose.JSONWebKey
		if key.UnmarshalJSON(raw) != nil || key.Use != "" && key.Use != "sig" {
			continue
		}
		if public := key.Public(); public.Valid() && !isWeak(public) {
			keys = append(keys, public)
		}
	}
	return keys, nil
}

func isWeak(key jose.JSONWebKey) bool {
	public, ok := key.Key.(*rsa.PublicKey)
	return ok && public.N.BitLen() < minRSABits
}
