package listener

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"strings"

	"go.uber.org/zap"

	"sluice/broker/config"
	"sluice/broker/security/authn"
	"sluice/broker/security/ssl"
	"sluice/broker/server"
	"sluice/broker/service"
)

// TLS holds the certificates of the listeners that this node serves or dials.
type TLS struct {
	sources map[string]*ssl.Source
	environ []string
}

// renewsAsBrokers reports whether a listener's stores get the checks of the inter-broker listener. A
// controller listener with the same stores must not take those that the other has refused, because the
// node would then be cut off from the quorum.
func renewsAsBrokers(c *config.Broker, name string) bool {
	serves := func(name string, controller bool) bool {
		return slices.ContainsFunc(c.Listeners, func(l config.Listener) bool {
			return l.Name == name && l.Controller == controller && l.SecurityProtocol.UsesTLS()
		})
	}
	own, brokers := c.SSL(name), c.SSL(c.InterBrokerListenerName)
	same := own.Keystore == brokers.Keystore && own.Truststore == brokers.Truststore
	return c.IsBroker && (name == c.InterBrokerListenerName || same && serves(name, true) && serves(c.InterBrokerListenerName, false))
}

// OpenTLS loads the certificates. current returns the effective configuration, so that dynamic
// configs can replace them. environ may name a default trust store.
func OpenTLS(current func() *config.Broker, environ []string, nowMs func() int64, log *zap.Logger) (TLS, error) {
	c, s := current(), TLS{sources: map[string]*ssl.Source{}, environ: environ}
	open := func(name string, served bool) error {
		use := ssl.Use{Listener: name, Served: served, Brokers: renewsAsBrokers(c, name)}
		source, err := ssl.NewSource(use, func() config.SSLSettings { return s.settings(current(), name) }, nowMs, log)
		s.sources[name] = source
		return err
	}
	for _, l := range c.Listeners {
		if l.SecurityProtocol.UsesTLS() {
			if err := open(l.Name, true); err != nil {
				return TLS{}, err
			}
		}
	}
	controllers := strings.ToUpper(c.ControllerListenerName())
	if s.sources[controllers] == nil && c.ControllerSecurityProtocol.UsesTLS() {
		return s, open(controllers, false)
	}
	return s, nil
}

func (s TLS) settings(c *config.Broker, listener string) config.SSLSettings {
	return authn.WithDefaultTrust(c.SSL(listener), s.environ)
}

// InUse reports whether the node has any certificate or trust store.
func (s TLS) InUse() bool { return len(s.sources) > 0 }

// Refresh reloads the stores and settings that have changed.
func (s TLS) Refresh() {
	for _, source := range s.sources {
		source.Refresh()
	}
}

// Step is Refresh as a service.
func (s TLS) Step(context.Context) (service.Due, error) {
	s.Refresh()
	return service.After(ssl.CheckInterval), nil
}

// Secure sets the TLS configuration of each listener that has one.
func (s TLS) Secure(listeners []server.ListenerConfig) {
	for i := range listeners {
		if source := s.sources[listeners[i].Name]; source != nil {
			listeners[i].TLS = source.Server()
		}
	}
}

// Dialer wraps dial in the TLS of the named listener, if any. A nil dialer means plain TCP.
func (s TLS) Dialer(listener string, dial ssl.Dialer) ssl.Dialer {
	source := s.sources[strings.ToUpper(listener)]
	if source == nil {
		return dial
	}
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	return source.Dialer(dial)
}

// Check validates the certificates of a proposed dynamic configuration.
func (s TLS) Check(next *config.Broker) error {
	for name, source := range s.sources {
		if err := source.Check(s.settings(next, name)); err != nil {
			return fmt.Errorf("Validation of dynamic config update of SSLFactory failed: listener %s: %w", name, err)
		}
	}
	return nil
}

// Admin returns the TLS of the admin port: that of the named listener, or else of the first client
// listener that has any. It is nil if there is none. A client certificate is always optional,
// because monitoring needs none.
func (s TLS) Admin(c *config.Broker, listener string) *tls.Config {
	source := s.sources[listener]
	for _, l := range c.Listeners {
		if source == nil && !l.Controller {
			source = s.sources[l.Name]
		}
	}
	if source == nil {
		return nil
	}
	secure := source.Server()
	ofListener := secure.GetConfigForClient
	secure.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		current, err := ofListener(hello)
		if err == nil && current.ClientAuth == tls.RequireAndVerifyClientCert {
			current = current.Clone()
			current.ClientAuth = tls.VerifyClientCertIfGiven
		}
		return current, err
	}
	return secure
}
