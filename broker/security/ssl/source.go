package ssl

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"sluice/broker/config"
)

// A Source provides a listener's current TLS configuration. New connections pick up changed
// settings and files; an invalid change is logged and ignored. It is safe for concurrent use.
type Source struct {
	use      Use
	settings func() config.SSLSettings // the effective ones
	nowMs    func() int64
	log      *zap.Logger

	current atomic.Pointer[Context]
	recheck atomic.Bool // check the files on the next connection
	// These are never cleared.
	dials    atomic.Bool // the node has a Dialer for this listener of other nodes
	wasAsked atomic.Bool // one of those has requested its certificate

	reloading sync.Mutex // held during a reload; other connections use current meanwhile
	loaded    origin     // of current
	seen      config.SSLSettings
	polledMs  int64
	lastError string // of the last reload, so that it is logged once; empty after a success
}

// Use describes how a listener is used.
type Use struct {
	Listener string // its name
	Served   bool   // by this node, which then needs a certificate
	Brokers  bool   // the inter-broker listener, whose trust store must accept its own certificate
}

// load is Load, except that a client's certificate never counts without a trust store. Anybody can get
// one from the system's authorities.
func (u Use) load(settings config.SSLSettings) (*Context, error) {
	c, err := Load(settings)
	if err != nil || !u.Served || c.trusted != nil {
		return c, err
	}
	switch c.server.ClientAuth {
	case tls.RequireAndVerifyClientCert:
		return nil, errors.New("ssl.client.auth=required needs a trust store: set ssl.truststore.location to the CAs of your clients")
	case tls.VerifyClientCertIfGiven:
		c.server.ClientAuth = tls.NoClientCert
		c.warnings = append(c.warnings, errors.New("ssl.client.auth=requested has no effect without ssl.truststore.location"))
	default:
	}
	return c, nil
}

// origin identifies the inputs of a Context without reading the files.
type origin struct {
	settings config.SSLSettings
	modified [2]time.Time // of the key store and the trust store
}

// pollIntervalMs is how often the files are checked. Notifications would miss the symlink swaps
// that Kubernetes uses.
const pollIntervalMs = 10_000

// NewSource loads a listener's stores.
func NewSource(use Use, settings func() config.SSLSettings, nowMs func() int64, log *zap.Logger) (*Source, error) {
	s := &Source{use: use, settings: settings, nowMs: nowMs, log: log, seen: settings(), polledMs: nowMs()}
	s.loaded = originOf(s.seen)
	first, err := use.load(s.seen)
	switch {
	case err != nil:
	case use.Served && len(first.certificates) == 0:
		err = errors.New("no certificate: set ssl.keystore.location and ssl.keystore.password, or ssl.keystore.type=PEM with a file that " +
			"holds the private key and its certificates")
	case use.Brokers:
		err = first.checkTrusts(first, x509.ExtKeyUsageServerAuth)
	}
	if err != nil {
		return nil, fmt.Errorf("listener %s: %w", use.Listener, err)
	}
	s.install(first)
	return s, nil
}

func (s *Source) install(c *Context) {
	for _, warning := range c.warnings {
		s.log.Warn("ignoring part of the TLS settings", zap.String("listener", s.use.Listener), zap.Error(warning))
	}
	s.current.Store(c)
}

// CheckInterval is how often Refresh should be called.
const CheckInterval = pollIntervalMs * time.Millisecond

// Refresh checks the files. Connections do so too, but a quiet listener should report a bad renewal
// while the old certificate is still valid. Unlike a connection, Refresh waits for a reload in progress.
func (s *Source) Refresh() {
	s.reloading.Lock()
	defer s.reloading.Unlock()
	s.recheck.Store(true)
	s.reloadLocked()
}

func originOf(settings config.SSLSettings) origin {
	at := origin{settings: settings}
	for i, file := range []string{settings.Keystore.Location, settings.Truststore.Location} {
		if info, err := os.Stat(file); err == nil {
			at.modified[i] = info.ModTime()
		}
	}
	return at
}

// context returns the current Context, after a reload if one is due.
func (s *Source) context() *Context {
	if s.reloading.TryLock() {
		s.reloadLocked()
		s.reloading.Unlock()
	}
	return s.current.Load()
}

// reloadLocked loads changed settings or files.
func (s *Source) reloadLocked() {
	settings, now := s.settings(), s.nowMs()
	requested := s.recheck.Swap(false)
	if !requested && now-s.polledMs < pollIntervalMs && reflect.DeepEqual(settings, s.seen) {
		return
	}
	s.seen, s.polledMs = settings, now
	at := originOf(settings)
	if reflect.DeepEqual(at, s.loaded) {
		s.lastError = "" // the change has been undone
		return
	}
	next, err := s.use.load(settings)
	if err == nil && reflect.DeepEqual(settings, s.loaded.settings) { // Check has validated changed settings
		err = s.checkReplaces(next)
	}
	if err != nil {
		if err.Error() != s.lastError {
			s.log.Error("cannot reload TLS stores; keeping the previous ones", zap.String("listener", s.use.Listener), zap.Error(err))
		}
		s.lastError = err.Error()
		return
	}
	s.log.Info("reloaded TLS stores", zap.String("listener", s.use.Listener))
	s.loaded, s.lastError = at, ""
	s.install(next)
}

// Check validates proposed settings. It also schedules a check of the files, because operators
// request a reload by setting the same location again.
func (s *Source) Check(settings config.SSLSettings) error {
	s.recheck.Store(true)
	if reflect.DeepEqual(settings, s.settings()) {
		return nil
	}
	s.context() // apply any pending change first
	next, err := s.use.load(settings)
	if err != nil {
		return err
	}
	return s.checkReplaces(next)
}

// Server returns the listener's configuration.
func (s *Source) Server() *tls.Config {
	return &tls.Config{
		MinVersion:         tls.VersionTLS12, // overridden by GetConfigForClient
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return s.context().server, nil },
	}
}

// Dialer connects to an address.
type Dialer func(ctx context.Context, network, address string) (net.Conn, error)

// Dialer wraps dial in TLS. The handshake happens on the first write.
func (s *Source) Dialer(dial Dialer) Dialer {
	s.dials.Store(true)
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		to := s.context().Client(host)
		choose := to.GetClientCertificate
		to.GetClientCertificate = func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			s.wasAsked.Store(true)
			return choose(request)
		}
		return tls.Client(conn, to), nil
	}
}
