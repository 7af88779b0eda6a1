package login

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"net/http"
	"slices"
	"sync"
	"time"

	"sluice/broker/security/authn"
	"sluice/broker/web"
)

const (
	maxSessionLifetime = 8 * time.Hour
	maxSessionsPerUser = 16 // a further login ends the user's oldest session
	maxSessions        = 1024
)

// sessions holds the logins of browsers, in memory.
type sessions struct {
	mu  sync.Mutex
	all []*session // oldest first, at most maxSessions; an ended one stays until the next add
}

// A session is immutable, so it is used without the lock. It is live until its context ends.
type session struct {
	login  Login             // its session context is not nil
	digest [sha256.Size]byte // of the id, so that the time of a lookup reveals nothing about it
	end    context.CancelFunc
}

func (s *session) ended() bool { return s.login.session.Err() != nil }

// add starts a session and returns its secret id.
func (s *sessions) add(l authn.Login) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	// The user's own limit comes first: a user at that limit can then log in to a full table.
	s.makeRoomForLocked(l.User)
	s.all = slices.DeleteFunc(s.all, (*session).ended)
	if len(s.all) >= maxSessions {
		return "", web.Errorf(http.StatusServiceUnavailable, "too many sessions are open")
	}
	id := rand.Text()
	lifetime := min(cmp.Or(l.Lifetime, maxSessionLifetime), maxSessionLifetime)
	ctx, end := context.WithTimeout(context.Background(), lifetime)
	s.all = append(s.all, &session{login: Login{Login: l, session: ctx}, digest: sha256.Sum256([]byte(id)), end: end})
	return id, nil
}

// makeRoomForLocked ends the user's oldest sessions, until one more is within the limit.
func (s *sessions) makeRoomForLocked(user string) {
	live := 0
	for _, other := range slices.Backward(s.all) {
		if other.login.User != user || other.ended() {
			continue
		}
		live++
		if live >= maxSessionsPerUser {
			other.end()
		}
	}
}

// find returns the login of a live session. It ends a session whose password has changed.
func (s *sessions) find(id string, a *authn.Authenticator) (Login, bool) {
	found := s.lookUp(id)
	if found == nil {
		return Login{}, false
	}
	if a.Revoked(found.login.Login) {
		found.end()
	}
	return found.login, !found.ended()
}

func (s *sessions) end(id string) {
	if found := s.lookUp(id); found != nil {
		found.end()
	}
}

func (s *sessions) lookUp(id string) *session {
	digest := sha256.Sum256([]byte(id))
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.IndexFunc(s.all, func(other *session) bool { return other.digest == digest }); i >= 0 {
		return s.all[i]
	}
	return nil
}
