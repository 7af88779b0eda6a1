package guard

import (
	"net/http"

	"sluice/broker/web"
)

// refuse responds with an error of the guard. One without a status means 403.
func (g Guard) refuse(w http.ResponseWriter, r *http.Request, err error) {
	status := web.StatusOf(err, http.StatusForbidden)
	if status == http.StatusUnauthorized {
		if !web.FromBrowser(r) { // a browser would open its own dialog, and never log out
			w.Header().Add("WWW-Authenticate", `Basic realm="sluice", charset="UTF-8"`)
		}
		w.Header().Add("WWW-Authenticate", `Bearer realm="sluice"`)
	}
	g.writeError(w, err.Error(), status)
}
