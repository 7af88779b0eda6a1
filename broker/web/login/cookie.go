package login

import (
	"fmt"
	"net"
	"net/http"
)

// StartSession checks credentials, and sets a cookie that stands for them in later requests.
func (c *Checker) StartSession(w http.ResponseWriter, r *http.Request, given Credentials) (Login, error) {
	found, err := c.checkCredentials(r, given)
	if err != nil {
		return Login{}, err
	}
	// The browser's previous session ends first, so that it does not count against the limits.
	c.sessions.end(c.sessionID(r))
	id, err := c.sessions.add(found.Login)
	if err != nil {
		return Login{}, err
	}
	cookie := c.cookie(r)
	cookie.Value = id
	http.SetCookie(w, cookie)
	return found, nil
}

// EndSession ends the request's session, if it has one, and removes the cookie.
func (c *Checker) EndSession(w http.ResponseWriter, r *http.Request) {
	c.sessions.end(c.sessionID(r))
	cookie := c.cookie(r)
	cookie.MaxAge = -1
	http.SetCookie(w, cookie)
}

// resumeSession returns the login of the request's session, or the zero Login if it has none.
func (c *Checker) resumeSession(r *http.Request) (Login, error) {
	id := c.sessionID(r)
	if id == "" {
		return Login{}, nil
	}
	// A node that is starting would take every SCRAM credential for deleted, and end the session.
	authenticator, started := c.options.Authenticator()
	if !started {
		return Login{}, errStarting
	}
	found, ok := c.sessions.find(id, authenticator)
	if !ok {
		return Login{}, nil
	}
	return found, checkConnection(c.options.Config(), c.options.Listener, r)
}

// cookie returns the node's cookie without a value. The nodes on one host share a cookie jar, so the
// name has the port and the node id. It has no Path: a browser then uses the directory of the login
// route, which includes the prefix under which a proxy serves the node.
func (c *Checker) cookie(r *http.Request) *http.Cookie {
	_, port, _ := net.SplitHostPort(r.Host) // empty if Host has none
	return &http.Cookie{
		Name:     fmt.Sprintf("sluice_session_%s_%d", port, c.options.Config().NodeID),
		HttpOnly: true,
		SameSite: http.SameSiteStrictMode,
		Secure:   r.TLS != nil || r.Header.Get("X-Forwarded-Proto") == "https",
	}
}

func (c *Checker) sessionID(r *http.Request) string {
	if cookie, err := r.Cookie(c.cookie(r).Name); err == nil {
		return cookie.Value
	}
	return ""
}
