package control

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"net/http"
	"slices"
	"sync"
	"time"

	"sluice/broker/internal/authn"
)

const (
	maxSessionLifetime = 8 * time.Hour
	maxSessionsPerUser = 16 // a further login ends the user's oldest session
	maxSessions        = 1024
)

// sessions holds the logins of browsers, in memory.
type sessions struct {
	mu   sync.Mutex
	open []*browserSession // oldest first
}

type browserSession struct {
	login
	digest [sha256.Size]byte // of the id, so that the time of a lookup reveals nothing about it
	end    context.CancelFunc
}

// add starts a session and returns its secret id.
func (s *sessions) add(l authn.Login) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	own := 0
	for _, other := range slices.Backward(s.open) {
		if other.User != l.User || other.session.Err() != nil {
			continue
		}
		if own++; own >= maxSessionsPerUser {
			other.end()
		}
	}
	s.open = slices.DeleteFunc(s.open, func(b *browserSession) bool { return b.session.Err() != nil })
	if len(s.open) >= maxSessions {
		return "", &refusal{http.StatusServiceUnavailable, "too many sessions are open"}
	}
	id := rand.Text()
	b := &browserSession{login: login{Login: l}, digest: sha256.Sum256([]byte(id))}
	b.session, b.end = context.WithTimeout(context.Background(), min(cmp.Or(l.Lifetime, maxSessionLifetime), maxSessionLifetime))
	s.open = append(s.open, b)
	return id, nil
}

// find returns the login of a live session. It ends a session whose password has changed.
func (s *sessions) find(id string, a *authn.Authenticator) (login, bool) {
	b := s.lookUp(id)
	if b == nil {
		return login{}, false
	}
	if a.Revoked(b.Login) {
		b.end()
	}
	return b.login, b.session.Err() == nil
}

func (s *sessions) end(id string) {
	if b := s.lookUp(id); b != nil {
		b.end()
	}
}

func (s *sessions) lookUp(id string) *browserSession {
	digest := sha256.Sum256([]byte(id))
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.IndexFunc(s.open, func(b *browserSession) bool { return b.digest == digest }); i >= 0 {
		return s.open[i]
	}
	return nil
}
