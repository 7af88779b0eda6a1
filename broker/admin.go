package broker

import (
	"fmt"
	"net"
	"net/http"

	"go.uber.org/zap"

	"sluice/broker/admin"
	"sluice/broker/config"
	"sluice/broker/internal/web/guard"
	"sluice/broker/internal/web/route"
	"sluice/broker/server"
	"sluice/replication/metadata"
	"sluice/storage/vfs"
)

// kafkaRelease is the release of Apache Kafka whose protocol, configs and formats these are.
const kafkaRelease = "4.4"

// openAdmin starts the admin server, unless it is off. The server outlives restarts of the node.
func (b *Broker) openAdmin() error {
	if b.config.Admin == "" || b.config.Admin == "off" {
		return nil
	}
	b.scrape = b.metrics.Handler()
	if b != b.handle {
		return nil // a restart: the server is running
	}
	// The guard comes first, because an error in its configuration must not leave the port bound.
	g, err := guard.New(b.static, guard.Options{
		Address:  b.config.Admin,
		Config:   func() *config.Broker { return b.live().settings.Broker() },
		Security: b.currentAdminSecurity,
	})
	if err != nil {
		return err
	}
	listener, err := b.listenAdmin()
	if err != nil {
		return err
	}
	b.adminAPI = route.New(apiDialect, g, b.apiRoutes())
	b.admin = admin.New(admin.Options{
		Middleware: g.Browsers, MaxConnections: vfs.FilesOfAdmin(), API: b.adminAPI,
		Listener: listener, Metrics: http.HandlerFunc(b.serveMetrics), Ready: b.Ready, Log: b.log,
		TLS:       b.tls.Admin(b.static, g.Listener()),
		Version:   admin.Version{Version: b.config.Version, Kafka: kafkaRelease},
		Responded: func(status int) { b.live().metrics.HTTPResponded("admin", status) },
	})
	b.mountRoutes(g)
	b.admin.Serve()
	return nil
}

func (b *Broker) listenAdmin() (net.Listener, error) {
	listener, err := b.config.listen(b.config.Admin)
	if server.IsAddressInUse(err) && b.config.AdminFallback {
		host, _, _ := net.SplitHostPort(b.config.Admin) // listen has parsed it
		listener, err = b.config.listen(net.JoinHostPort(host, "0"))
		if err == nil {
			b.log.Warn("admin port in use; using a free port; select this broker with `sluice reset -b HOST:PORT`",
				zap.String("in_use", b.config.Admin), zap.Stringer("admin", listener.Addr()))
		}
	}
	switch {
	case server.IsAddressInUse(err):
		return nil, fmt.Errorf("the admin address %s is in use by another program: stop that one, choose another address by --admin HOST:PORT, or none by --admin off", b.config.Admin)
	case err != nil:
		return nil, fmt.Errorf("the admin server (another address: --admin HOST:PORT, none: --admin off): %w", err)
	}
	return listener, nil
}

// currentAdminSecurity prefers a serving node, because a stopped one misses revocations.
func (b *Broker) currentAdminSecurity() guard.Security {
	node, err := b.servingNode()
	if err != nil {
		node = b.live()
	}
	security := node.adminSecurity()
	if !node.static.IsBroker {
		// Before the start the brokers are unknown, so assume that they authenticate.
		security.BrokersAuthenticate = !security.Started || hasSecuredListener(node.controller.Image())
	}
	return security
}

// hasSecuredListener reports whether a registered broker has a listener other than PLAINTEXT. A
// registration does not say whether an SSL listener requires certificates.
func hasSecuredListener(image *metadata.Image) bool {
	const plaintext = 0
	for broker := range image.Brokers() {
		for _, endpoint := range broker.Endpoints {
			if endpoint.SecurityProtocol != plaintext {
				return true
			}
		}
	}
	return false
}
