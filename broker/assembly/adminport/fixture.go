package adminport

import (
	"crypto/subtle"
	"net/http"
	"strings"

	"sluice/broker/web/guard"
)

// admitFixture serves, below /KEY, a fixture's calls and the port's routes without a login. A request
// without the key meets the port's usual rules.
func (p *Port) admitFixture(routes http.Handler) http.Handler {
	calls := p.options.Fixture
	if calls == nil {
		return routes
	}
	mux := http.NewServeMux()
	mux.Handle("/", guard.AsOwner(routes))
	calls.Mount(mux)
	owned := http.StripPrefix("/"+calls.Key, mux)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		first, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
		if subtle.ConstantTimeCompare([]byte(first), []byte(calls.Key)) == 1 {
			owned.ServeHTTP(w, r)
		} else {
			routes.ServeHTTP(w, r)
		}
	})
}
