package console

import (
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"

	"sluice/addon/console/call"
	"sluice/addon/registry"
	"sluice/addon/registry/schemas"
	"sluice/broker/addon"
	"sluice/broker/security/audit"
	"sluice/broker/web/guard"
	"sluice/internal/auth/acl"
)

// externalRegistryTimeout limits one request to an external schema registry.
const externalRegistryTimeout = 5 * time.Second

// registry returns the external registry if one is configured, and otherwise the built-in
// one of a node in this process, or nil.
func (p onPort) registry(caller guard.Caller) (*call.Registry, error) {
	if address, userInfo := p.env.Static.ConsoleSchemaRegistry(); address != "" {
		return externalRegistry(address, userInfo)
	}
	for _, n := range p.All() {
		if n.EndpointAddress(addon.RegistryEndpoint) != "" && n.Serving() == nil {
			user := audit.Actor{Principal: acl.UserNamed(caller.User), Groups: caller.Groups, Host: caller.Addr, Listener: "console"}
			client, err := addon.Find[*registry.Addon](n).Client(user)
			return &call.Registry{Client: client}, err
		}
	}
	return nil, nil
}

// checkExternalRegistry finds mistakes in the configs at the start. Its errors do not quote them,
// since they may hold a password.
func checkExternalRegistry(address, userInfo string) error {
	parsed, err := url.Parse(address)
	switch {
	case address == "":
		return nil
	case err != nil || parsed.Host == "" || parsed.Scheme != "http" && parsed.Scheme != "https":
		return errors.New("sluice.console.schema.registry.url must be a URL such as http://registry:8081")
	case parsed.User != nil:
		return errors.New("sluice.console.schema.registry.url must not hold a login, which DescribeConfigs would reveal: set sluice.console.schema.registry.user.info")
	case userInfo != "" && !strings.Contains(userInfo, ":"):
		return errors.New("sluice.console.schema.registry.user.info must be USER:PASSWORD")
	}
	return nil
}

func externalRegistry(address, userInfo string) (*call.Registry, error) {
	options := schemas.Options{URL: address, HTTP: &http.Client{Timeout: externalRegistryTimeout}}
	if user, password, given := strings.Cut(userInfo, ":"); given {
		options.Authorize = func(r *http.Request) error {
			r.SetBasicAuth(user, password)
			return nil
		}
	}
	client, err := schemas.New(options)
	return &call.Registry{Client: client, External: true}, err
}
