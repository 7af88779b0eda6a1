package guard

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"sluice/broker/config"
	"sluice/internal/broker/web"
)

// Browsers applies the rules for web pages to every route, the monitoring routes included.
func (g Guard) Browsers(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := g.checkOrigin(g.options.Config(), r, false); err != nil {
			g.refuse(w, r, err)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// checkOrigin stops a web page from using its visitor's access to the admin port, either directly
// (cross-site request forgery) or by pointing its own host name at the port (DNS rebinding).
//
// A page can make a GET that does not look like a browser's, so with alwaysCheckHost every caller
// needs a name that cannot be rebound.
func (g Guard) checkOrigin(c *config.Broker, r *http.Request, alwaysCheckHost bool) error {
	needsTrust := web.FromBrowser(r) || alwaysCheckHost && !isSingleLabel(r.Host)
	if host := web.HostOf(r.Host); needsTrust && !g.trusts(c, host) {
		return fmt.Errorf("host %q is not trusted: use localhost or an IP address, or add it to sluice.admin.trusted.hosts", host)
	}
	if err := new(http.CrossOriginProtection).Check(r); err != nil && !trustsOrigin(c, r) {
		return fmt.Errorf("a web page of another origin may not change a broker (behind a proxy, add its host to sluice.admin.trusted.hosts): %w", err)
	}
	return nil
}

// isSingleLabel reports whether the host has no dot, like a container's name. Only the local network
// resolves such a name, so no site on the internet can rebind it.
func isSingleLabel(host string) bool { return host != "" && !strings.Contains(host, ".") }

// trustsOrigin accepts a page behind a proxy that rewrites Host. Over plain HTTP a browser sends no
// Sec-Fetch-Site, so only the operator's list can tell that page from another site's. If the header
// is present, it decides. An entry with a port admits only that port.
func trustsOrigin(c *config.Broker, r *http.Request) bool {
	origin, err := url.Parse(r.Header.Get("Origin"))
	if err != nil || origin.Host == "" || r.Header.Get("Sec-Fetch-Site") != "" {
		return false
	}
	originPort := cmp.Or(origin.Port(), map[string]string{"http": "80", "https": "443"}[origin.Scheme])
	return slices.ContainsFunc(c.AdminTrustedHosts, func(entry string) bool {
		_, port, _ := net.SplitHostPort(entry) // empty if the entry has none
		return web.HostOf(entry) == web.HostOf(origin.Host) && (port == "" || port == originPort)
	})
}

// trusts reports whether the host cannot be rebound, or was named by the operator.
func (g Guard) trusts(c *config.Broker, host string) bool {
	if _, err := netip.ParseAddr(host); err == nil || host == "localhost" || strings.HasSuffix(host, ".localhost") {
		return true
	}
	is := func(name string) bool { return host != "" && web.HostOf(name) == host }
	return is(g.options.Address) || slices.ContainsFunc(c.AdminTrustedHosts, is) ||
		slices.ContainsFunc(c.AdvertisedListeners, func(l config.Listener) bool { return is(l.Host) })
}
