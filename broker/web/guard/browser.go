package guard

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"

	"sluice/broker/config"
	"sluice/broker/web"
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
	needsTrust := web.FromBrowser(r) || alwaysCheckHost && !web.IsSingleLabel(r.Host)
	if host := web.HostOf(r.Host); needsTrust && !web.TrustsHost(c, g.options.Address, host) {
		return fmt.Errorf("host %q is not trusted: use localhost or an IP address, or add it to sluice.admin.trusted.hosts", host)
	}
	if err := new(http.CrossOriginProtection).Check(r); err != nil && !trustsOrigin(c, r) {
		return fmt.Errorf("a web page of another origin may not change a broker (behind a proxy, add its host to sluice.admin.trusted.hosts): %w", err)
	}
	return nil
}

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
