package guard

import (
	"net/http"
	"strconv"

	"sluice/internal/broker/web"
	"sluice/internal/broker/web/login"
)

// refuse responds with an error of the guard. One without a status means 403.
func (g Guard) refuse(w http.ResponseWriter, r *http.Request, err error) {
	status := web.StatusOf(err, http.StatusForbidden)
	switch status {
	case http.StatusUnauthorized:
		if !web.FromBrowser(r) { // a browser would open its own dialog, and never log out
			w.Header().Add("WWW-Authenticate", `Basic realm="sluice", charset="UTF-8"`)
		}
		w.Header().Add("WWW-Authenticate", `Bearer realm="sluice"`)
	case http.StatusTooManyRequests:
		w.Header().Set("Retry-After", strconv.Itoa(int(login.FailureWindow.Seconds())))
	}
	g.writeError(w, err.Error(), status)
}
