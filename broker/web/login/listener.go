package login

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"sluice/broker/config"
	"sluice/broker/web"
)

// ClientListeners returns the listeners that clients may use. Controller listeners count only on a
// node that has no others.
func ClientListeners(c *config.Broker) []config.Listener {
	return slices.DeleteFunc(slices.Clone(c.Listeners), func(l config.Listener) bool { return l.Controller && c.IsBroker })
}

// RequiredBy reports whether a listener refuses clients without credentials.
func RequiredBy(c *config.Broker, l config.Listener) bool {
	return l.SecurityProtocol.UsesSASL() || clientAuth(c, l) == "required"
}

// SelectListener returns the listener with the given name, if there is one. Without a name it returns
// the first client listener that authenticates. It prefers one whose logins work over HTTP, and then
// one that is not the inter-broker listener.
func SelectListener(c *config.Broker, name string) (l config.Listener, ok bool) {
	candidates := ClientListeners(c)
	if name != "" {
		candidates = slices.DeleteFunc(slices.Clone(c.Listeners), func(l config.Listener) bool { return !strings.EqualFold(l.Name, name) })
	}
	if len(candidates) == 0 {
		return config.Listener{}, false
	}
	rank := func(l config.Listener) (rank int) {
		if l.SecurityProtocol.UsesSASL() || clientAuth(c, l) != "none" {
			rank += 4
		}
		if !OnlyKerberos(c, l) {
			rank += 2
		}
		if l.Name != c.InterBrokerListenerName {
			rank++
		}
		return rank
	}
	return slices.MaxFunc(candidates, func(a, b config.Listener) int { return rank(a) - rank(b) }), true
}

// OnlyKerberos reports whether a listener's only mechanism is GSSAPI, which HTTP callers cannot use.
func OnlyKerberos(c *config.Broker, l config.Listener) bool {
	return l.SecurityProtocol.UsesSASL() && slices.Equal(c.SASL(l.Name).EnabledMechanisms, []string{"GSSAPI"})
}

// checkConnection requires of the HTTP connection what the listener requires of its own. It judges
// the peer, not the caller: a proxy on this host answers for the connection in front of it.
func checkConnection(c *config.Broker, l config.Listener, r *http.Request) error {
	switch {
	case web.IsLoopback(l.Host) && !web.PeerIsLocal(r):
		return fmt.Errorf("listener %s accepts logins only from its own host", l.Name)
	case l.SecurityProtocol.UsesTLS() && r.TLS == nil && !web.PeerIsLocal(r):
		return errors.New("logins need TLS: use https:// on this port")
	case clientAuth(c, l) == "required" && !hasCertificate(r):
		return errors.New("logins need https:// and a client certificate")
	}
	return nil
}

func clientAuth(c *config.Broker, l config.Listener) string {
	if !l.SecurityProtocol.UsesTLS() {
		return "none"
	}
	return strings.ToLower(c.SSL(l.Name).ClientAuth)
}

func hasCertificate(r *http.Request) bool { return r.TLS != nil && len(r.TLS.VerifiedChains) > 0 }
