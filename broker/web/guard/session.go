package guard

import (
	"encoding/json"
	"errors"
	"net/http"

	"sluice/broker/web"
	"sluice/broker/web/login"
	"sluice/internal/strictjson"
)

// sessionState is the response of the /session routes.
type sessionState struct {
	User          string   `json:"user"`           // empty without a login
	LoginRequired bool     `json:"login_required"` // anonymous callers are refused
	Methods       []string `json:"methods"`        // never nil
	// Proxy is set if the login is not the node's to end or to renew, because a header brings it.
	Proxy *proxyState `json:"proxy,omitempty"`
}

type proxyState struct {
	LogoutURL string `json:"logout_url"` // empty if none is configured
}

// A sessionAction returns the part of the state that says who is logged in afterwards.
type sessionAction func(http.ResponseWriter, *http.Request) (sessionState, error)

// MountSessions adds the routes with which a browser logs in and out.
func (g Guard) MountSessions(handle func(pattern string, h http.Handler)) {
	handle("GET /session", g.sessionRoute(g.currentUser))
	handle("POST /session", g.sessionRoute(g.logIn))
	handle("DELETE /session", g.sessionRoute(g.logOut))
}

func (g Guard) sessionRoute(act sessionAction) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		state, err := g.runSessionAction(act, w, r)
		if err != nil {
			g.refuse(w, r, err)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Cache-Control", "no-store")
		_ = json.NewEncoder(w).Encode(state) // fails only if the caller is gone
	})
}

// runSessionAction follows the order of admit, but refuses no anonymous caller: it is about to log in.
func (g Guard) runSessionAction(act sessionAction, w http.ResponseWriter, r *http.Request) (sessionState, error) {
	c := g.options.Config()
	if err := g.checkOrigin(c, r, true); err != nil {
		return sessionState{}, err
	}
	if g.isOpen(c, r) {
		return sessionState{Methods: []string{}}, nil
	}
	state, err := act(w, r)
	state.LoginRequired, state.Methods = g.admitAnonymous(c, r) != nil, g.logins.Methods()
	return state, err
}

func (g Guard) currentUser(_ http.ResponseWriter, r *http.Request) (sessionState, error) {
	found, err := g.logins.Identify(r)
	if web.FromBrowser(r) && errors.Is(err, login.ErrInvalid) {
		return sessionState{}, nil // the Authorization header is a proxy's: let the console show its login form
	}
	state := sessionState{User: found.User}
	if found.User != "" && !found.HasSession() && r.Header.Get("Authorization") != "" {
		state.Proxy = &proxyState{LogoutURL: g.options.Config().AdminLogoutURL()}
	}
	return state, err
}

func (g Guard) logIn(w http.ResponseWriter, r *http.Request) (sessionState, error) {
	var given login.Credentials
	body, err := web.ReadJSON(r)
	if err != nil || strictjson.UnmarshalForeign(body, &given) != nil {
		return sessionState{}, web.Errorf(http.StatusBadRequest, `want {"user": "...", "password": "..."} or {"token": "..."}`)
	}
	found, err := g.logins.StartSession(w, r, given)
	return sessionState{User: found.User}, err
}

func (g Guard) logOut(w http.ResponseWriter, r *http.Request) (sessionState, error) {
	g.logins.EndSession(w, r)
	return sessionState{}, nil
}
