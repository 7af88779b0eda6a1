package control

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"

	"sluice/broker/config"
)

// sessionState is the response of the /session routes.
type sessionState struct {
	User          string   `json:"user"`           // empty without a login
	LoginRequired bool     `json:"login_required"` // anonymous callers are refused
	Methods       []string `json:"methods"`
}

// sessionRoute serves a /session route. act returns the user who is logged in afterwards.
func (g Guard) sessionRoute(act func(http.ResponseWriter, *http.Request) (string, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := g.Config()
		state := sessionState{Methods: []string{}}
		err := g.checkOrigin(r, true)
		if err == nil && !g.isOpen(c, r) {
			state.LoginRequired = g.admitAnonymous(c, r) != nil
			if g.Logins != nil {
				state.Methods = g.Logins.methods(c)
				state.User, err = act(w, r)
			}
		}
		if err != nil {
			refuse(w, r, err)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Cache-Control", "no-store")
		_ = json.NewEncoder(w).Encode(state) // fails only if the caller is gone
	})
}

func (g Guard) currentUser(_ http.ResponseWriter, r *http.Request) (string, error) {
	found, err := g.Logins.identify(g.Config(), r)
	if fromBrowser(r) && (errors.Is(err, errInvalidCredentials) || errors.Is(err, errTooManyFailures)) {
		return "", nil // the Authorization header is a proxy's: let the console show its login form
	}
	return found.User, err
}

func (g Guard) logIn(w http.ResponseWriter, r *http.Request) (string, error) {
	var given credentials
	if json.NewDecoder(r.Body).Decode(&given) != nil {
		return "", &refusal{http.StatusBadRequest, `want {"user": "...", "password": "..."} or {"token": "..."}`}
	}
	found, err := g.Logins.checkCredentials(g.Config(), r, given)
	if err != nil {
		return "", err
	}
	g.Logins.sessions.end(sessionID(g.Config(), r))
	cookie := sessionCookie(g.Config(), r)
	if cookie.Value, err = g.Logins.sessions.add(found.Login); err != nil {
		return "", err
	}
	http.SetCookie(w, cookie)
	return found.User, nil
}

func (g Guard) logOut(w http.ResponseWriter, r *http.Request) (string, error) {
	g.Logins.sessions.end(sessionID(g.Config(), r))
	cookie := sessionCookie(g.Config(), r)
	cookie.MaxAge = -1
	http.SetCookie(w, cookie)
	return "", nil
}

// sessionCookie returns the node's cookie without a value. The nodes on one host share a cookie jar,
// so the name has the port and the node id. It has no Path: a browser then uses the directory of
// /session, which includes the prefix under which a proxy serves the node.
func sessionCookie(c *config.Broker, r *http.Request) *http.Cookie {
	_, port, _ := net.SplitHostPort(r.Host)
	return &http.Cookie{
		Name: fmt.Sprintf("sluice_session_%s_%d", port, c.NodeID), HttpOnly: true, SameSite: http.SameSiteStrictMode,
		Secure: r.TLS != nil || r.Header.Get("X-Forwarded-Proto") == "https",
	}
}

func sessionID(c *config.Broker, r *http.Request) string {
	if cookie, err := r.Cookie(sessionCookie(c, r).Name); err == nil {
		return cookie.Value
	}
	return ""
}
