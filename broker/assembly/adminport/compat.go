package adminport

import (
	"net/http"

	"sluice/broker/web"
)

// hideConsole applies sluice.console.browsers.only.
func (p *Port) hideConsole(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/" && p.slot.Node().Settings().ConsoleBrowsersOnly && !web.FromBrowser(r) {
			http.Error(w, "open this address in a browser to see the console", http.StatusNotFound)
			return
		}
		next.ServeHTTP(w, r)
	})
}
