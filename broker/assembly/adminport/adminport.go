// Package adminport assembles a node's admin port from the HTTP base, the guard, the test controls
// and the add-ons' routes (docs/operate/admin-port.md).
//
// The port outlives a node that the test controls stop or restart. A handler therefore asks the slot
// for the node on each request, and keeps none of its components.
package adminport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"sluice/broker/addon"
	"sluice/broker/assembly"
	"sluice/broker/assembly/host"
	"sluice/broker/assembly/testctl"
	"sluice/broker/config"
	"sluice/broker/server"
	"sluice/broker/web/admin"
	"sluice/broker/web/guard"
	"sluice/broker/web/route"
	"sluice/internal/memory"
	"sluice/replication/metadata"
	"sluice/storage/vfs"
)

// kafkaRelease is the release of Apache Kafka whose protocol, configs and formats these are.
const kafkaRelease = "4.4"

// shutdownTimeout is how long Close waits for the requests in progress.
const shutdownTimeout = time.Second

// Options configure a Port.
type Options struct {
	Address  string // HOST:PORT; empty or "off" disables the port
	Fallback bool   // select a free port if that of Address is in use
}

// Port is the admin port of one node. It implements host.Admin.
type Port struct {
	options  Options
	slot     *host.Slot
	controls *testctl.Controls

	// Both are set by Open, and stay nil if the port is off.
	server        *admin.Server
	api           *route.API
	guard         guard.Guard   // set by Open
	addons        []addon.Admin // set by Open
	warnOfScraper sync.Once
	// scrape caches the metrics handler of the node's latest run.
	scrape atomic.Pointer[scrapeHandler]
}

// New returns a port that is not open yet.
func New(slot *host.Slot, controls *testctl.Controls, o Options) *Port {
	return &Port{options: o, slot: slot, controls: controls}
}

// Open implements host.Admin.
func (p *Port) Open(first *assembly.Node) error {
	if p.options.Address == "" || p.options.Address == "off" {
		return nil
	}
	o := p.slot.Options()
	// The guard and the add-ons come first, because an error in their configuration must not leave the port bound.
	g, err := guard.New(o.Static, guard.Options{
		Address:  p.options.Address,
		Config:   func() *config.Broker { return p.slot.Node().Settings() },
		Security: p.security,
	})
	if err != nil {
		return err
	}
	if err := p.openAddons(g); err != nil {
		return err
	}
	listener, err := p.listen()
	if err != nil {
		return err
	}
	p.guard = g
	p.api = route.New(Dialect, g, p.routes())
	p.api.Memory = func() *memory.Pool { return p.slot.Node().Memory().Pool(memory.HTTP) }
	p.server = admin.New(admin.Options{
		Middleware:     func(next http.Handler) http.Handler { return g.Browsers(p.wrap(next)) },
		MaxConnections: p.maxConnections(), API: p.api,
		Listener: listener, Metrics: http.HandlerFunc(p.serveMetrics), Log: o.Log,
		Ready:     func() error { return p.slot.Node().Ready() },
		TLS:       first.TLS().Admin(o.Static, g.Listener()),
		Version:   admin.Version{Version: o.Version, Kafka: kafkaRelease},
		Responded: func(status int) { p.slot.Node().Metrics().HTTPResponded("admin", status) },
	})
	p.mountRoutes(g)
	p.server.Serve()
	return nil
}

func (p *Port) maxConnections() int {
	if p.slot.Options().Launch.FixtureKey != "" { // each wait holds a connection, and logs in memory need no files
		return vfs.MaxOpenFiles() / 4
	}
	return vfs.FilesOfAdmin()
}

// Address implements host.Admin.
func (p *Port) Address() string {
	if p.server == nil {
		return ""
	}
	address := p.server.Addr().String()
	if host, port, err := net.SplitHostPort(address); err == nil && net.ParseIP(host).IsUnspecified() {
		return net.JoinHostPort("localhost", port)
	}
	return address
}

// Interrupt implements host.Admin.
func (p *Port) Interrupt() {
	if p.api != nil {
		p.api.Close()
	}
	for _, a := range p.addons {
		if a.Interrupt != nil {
			a.Interrupt()
		}
	}
}

// Close implements host.Admin.
func (p *Port) Close() error {
	if p.server == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
	defer cancel()
	// The node has already stopped cleanly. Cutting off a slow caller, or a connection that a browser has
	// opened in advance, must not make the stop fail.
	if err := p.server.Shutdown(ctx); !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	return nil
}

func (p *Port) listen() (net.Listener, error) {
	o := p.slot.Options()
	listener, err := o.Listen(p.options.Address)
	if server.IsAddressInUse(err) && p.options.Fallback {
		host, _, _ := net.SplitHostPort(p.options.Address) // listen has parsed it
		listener, err = o.Listen(net.JoinHostPort(host, "0"))
		if err == nil {
			o.Log.Warn("admin port in use; using a free port; select this broker with `sluice reset -b HOST:PORT`",
				zap.String("in_use", p.options.Address), zap.Stringer("admin", listener.Addr()))
		}
	}
	switch {
	case server.IsAddressInUse(err):
		return nil, fmt.Errorf("the admin address %s is in use by another program: stop that one, choose another address by --admin HOST:PORT, or none by --admin off", p.options.Address)
	case err != nil:
		return nil, fmt.Errorf("the admin server (another address: --admin HOST:PORT, none: --admin off): %w", err)
	}
	return listener, nil
}

// security prefers a serving node, because a stopped one misses revocations.
func (p *Port) security() guard.Security {
	n, err := p.slot.ServingNode()
	if err != nil {
		n = p.slot.Node()
	}
	security := guard.Security{Started: n.Started(), BoundHosts: n.BoundHosts()}
	security.Authenticator, security.Authorizer, security.Audit = n.Security()
	if !n.IsBroker() {
		// Before the start the brokers are unknown, so assume that they authenticate.
		security.BrokersAuthenticate = !security.Started || hasSecuredListener(n.Image())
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
