package control

import (
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"sluice/broker/config"
)

// Browsers applies the rules for web pages to every route, the monitoring routes included.
func (g Guard) Browsers(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := g.checkOrigin(r, false); err != nil {
			refuse(w, r, err)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// checkOrigin stops a web page from using its visitor's access to the admin port, either directly
// (cross-site request forgery) or by pointing its own host name at the port (DNS rebinding).
func (g Guard) checkOrigin(r *http.Request, alwaysCheckHost bool) error {
	if host := hostOf(r.Host); (alwaysCheckHost || fromBrowser(r)) && !g.trusts(host) {
		return fmt.Errorf("host %q is not trusted: use localhost or an IP address, or add it to sluice.admin.trusted.hosts", host)
	}
	if err := new(http.CrossOriginProtection).Check(r); err != nil {
		return fmt.Errorf("a web page of another origin may not change a broker: %w", err)
	}
	return nil
}

// fromBrowser is reliable for methods other than GET and HEAD, which always carry an Origin. Every
// browser's User-Agent contains "Gecko"; "Mozilla" would also match PowerShell and uptime monitors.
func fromBrowser(r *http.Request) bool {
	return r.Header.Get("Origin") != "" || r.Header.Get("Sec-Fetch-Site") != "" || strings.Contains(r.UserAgent(), "Gecko")
}

// trusts reports whether the host cannot be rebound, or was named by the operator.
func (g Guard) trusts(host string) bool {
	if _, err := netip.ParseAddr(host); err == nil || host == "localhost" {
		return true
	}
	c := g.Config()
	is := func(name string) bool { return host != "" && hostOf(name) == host }
	return is(g.Address) || slices.ContainsFunc(c.AdminTrustedHosts, is) ||
		slices.ContainsFunc(c.AdvertisedListeners, func(l config.Listener) bool { return is(l.Host) })
}
