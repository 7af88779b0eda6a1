package guard

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"

	"sluice/broker/config"
	"sluice/broker/web"
	"sluice/broker/web/login"
	"sluice/internal/auth/acl"
)

// CheckNames returns why a caller of a route that needs no login, such as the metrics, may not learn the
// names of topics, groups and users; or nil. It audits no denial, because scrapers and probes repeat.
func (g Guard) CheckNames(r *http.Request) error {
	c, node := g.options.Config(), g.options.Security()
	// Without logins and ACLs nothing hides a name, and a scraper on another network could not log in.
	secured := c.AuthorizerClassName != "" || node.BrokersAuthenticate ||
		slices.ContainsFunc(login.ClientListeners(c), func(l config.Listener) bool { return login.RequiredBy(c, l) })
	if !secured || c.MetricsPublic() || isUnrestricted(c, r) {
		return nil
	}
	if web.FromBrowser(r) { // a scraper may use any name of the host
		if err := g.checkOrigin(c, r, true); err != nil {
			return err
		}
	}
	found, err := g.identify(c, r)
	if err != nil {
		return err
	}
	by := g.logins.Actor(r, cmp.Or(found.User, AnonymousUser), found.Groups)
	if !node.Authorizer.Decide(by.Subject(), acl.Describe.OnCluster()).Allowed {
		return fmt.Errorf("%s needs the DESCRIBE permission on the cluster", by.Principal)
	}
	return nil
}
