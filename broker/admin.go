package broker

import (
	"fmt"
	"net"
	"net/http"

	"go.uber.org/zap"

	"sluice/broker/admin"
	"sluice/broker/config"
	"sluice/broker/internal/control"
	"sluice/broker/internal/httpapi"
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
	if b.scrape = b.metrics.Handler(); b != b.handle {
		return nil
	}
	logins, err := control.NewLogins(b.static, b.currentAdminSecurity)
	if err != nil {
		return err
	}
	listener, err := b.config.listen(b.config.Admin)
	if server.IsAddressInUse(err) && b.config.AdminFallback {
		host, _, _ := net.SplitHostPort(b.config.Admin) // listen has parsed it
		if listener, err = b.config.listen(net.JoinHostPort(host, "0")); err == nil {
			b.log.Warn("admin port in use; using a free port; select this broker with `sluice reset -b HOST:PORT`",
				zap.String("in_use", b.config.Admin), zap.Stringer("admin", listener.Addr()))
		}
	}
	switch {
	case server.IsAddressInUse(err):
		return fmt.Errorf("the admin address %s is in use by another program: stop that one, choose another address by --admin HOST:PORT, or none by --admin off", b.config.Admin)
	case err != nil:
		return fmt.Errorf("the admin server (another address: --admin HOST:PORT, none: --admin off): %w", err)
	}
	guard := control.Guard{Config: func() *config.Broker { return b.live().settings.Broker() }, Address: b.config.Admin, Logins: logins}
	b.adminAPI = httpapi.New(guard, b.apiRoutes())
	b.admin = admin.New(admin.Options{
		Middleware: guard.Browsers, MaxConnections: vfs.FilesOfAdmin(), API: b.adminAPI,
		Listener: listener, Metrics: http.HandlerFunc(b.serveMetrics), Ready: b.Ready, Log: b.log,
		TLS:     b.tls.Admin(b.static, logins.Listener()),
		Version: admin.Version{Version: b.config.Version, Kafka: kafkaRelease},
	})
	for pattern, handler := range control.Routes(guard, control.Node{InstanceID: b.instanceID, Reset: b.Reset}) {
		b.admin.Handle(pattern, handler)
	}
	b.newConsole().Mount(b.admin.Handle)
	b.admin.Serve()
	return nil
}

// currentAdminSecurity prefers a serving node, because a stopped one misses revocations.
func (b *Broker) currentAdminSecurity() control.Security {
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

func (b *Broker) serveMetrics(w http.ResponseWriter, r *http.Request) {
	b.live().scrape.ServeHTTP(w, r)
}
