package adminport

import (
	"fmt"
	"net/http"

	"sluice/addon/doctor/health"
	"sluice/broker/web"
)

// ready is the node's readiness for health checks. A node that waits for ZooKeeper siblings fails
// them although it serves clients, because those siblings will never join.
func (p *Port) ready() error {
	n := p.slot.Node()
	if err := n.Ready(); err != nil {
		return err
	}
	if expected := n.Settings().ZooKeeperBrokers; expected > 1 {
		return fmt.Errorf("%s: %s", health.ZooKeeperAlone(expected), health.ZooKeeperJoinOrCap)
	}
	return nil
}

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
