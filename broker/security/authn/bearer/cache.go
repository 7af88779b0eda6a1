package bearer

// Every HTTP request brings its token again, and one with hundreds of groups costs more to verify and
// decode than the request does to serve. So a Validator keeps the content of the latest tokens. It
// checks their times on each use.

import (
	"context"
	"crypto/sha256"
	"sync"

	"github.com/go-jose/go-jose/v4"

	"sluice/internal/lru"
)

const maxVerifiedTokens = 256

type digest = [sha256.Size]byte

type verifiedTokens struct {
	mu sync.Mutex
	// keys have verified all of byDigest. Each load of the keys empties it, or a token would outlast the
	// withdrawal of its key. Both are nil before the first token.
	keys     *[]jose.JSONWebKey
	byDigest lru.Cache[digest, *content]
}

// readCached is read. Only a valid signature adds an entry, so forgeries evict nothing.
func (v *Validator) readCached(ctx context.Context, token string) (*content, error) {
	if v.Unsecured {
		return v.read(ctx, token)
	}
	// The keys come first: if they change during the verification, its entry is not used.
	keys, id := v.Keys.keys.Load(), sha256.Sum256([]byte(token))
	if c := v.verified.get(keys, id); c != nil {
		return c, nil
	}
	c, err := v.read(ctx, token)
	if err == nil {
		v.verified.put(keys, id, c)
	}
	return c, err
}

func (t *verifiedTokens) get(keys *[]jose.JSONWebKey, id digest) *content {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.keys != keys {
		return nil
	}
	c, _ := t.byDigest.Get(id)
	return c
}

func (t *verifiedTokens) put(keys *[]jose.JSONWebKey, id digest, c *content) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.keys != keys {
		t.keys, t.byDigest = keys, lru.New[digest, *content](maxVerifiedTokens)
	}
	t.byDigest.Put(id, c)
}
