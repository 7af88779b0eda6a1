package ssl

import (
	"context"
	"crypto/tls"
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

// A Source has the TLS of one listener. Who connects after its settings have changed, or a file that they name, gets what is new; what cannot be
// used is reported, and the old stays.
type Source struct {
	use      Use
	settings func() config.SSLSettings // in force
	nowMs    func() int64
	log      *zap.Logger

	current atomic.Pointer[Context]
	recheck atomic.Bool // files are to be looked at for the next connection

	looking   sync.Mutex // held by the one who looks for something new; others go on with what there is
	loaded    origin     // of current
	seen      config.SSLSettings
	lookedMs  int64
	complaint string // why what was seen is not in force; empty when it is
}

// Use says who connects by a listener.
type Use struct {
	Listener string // its name
	Served   bool   // it is one of this node's: it needs a certificate
	Brokers  bool   // brokers connect to each other by it: each must trust its own certificate, as all have the same trust store
}

// origin is what a Context is made of, as far as one sees without reading files.
type origin struct {
	settings config.SSLSettings
	modified [2]time.Time // of the files of the key store and the trust store
}

// lookIntervalMs is how often it is looked whether files have changed. It is looked and not waited for: notifications get lost where certificates
// are exchanged by renaming links, as in Kubernetes.
const lookIntervalMs = 10_000

// NewSource reads the settings of a listener.
func NewSource(use Use, settings func() config.SSLSettings, nowMs func() int64, log *zap.Logger) (*Source, error) {
	s := &Source{use: use, settings: settings, nowMs: nowMs, log: log, seen: settings(), lookedMs: nowMs()}
	s.loaded = look(s.seen)
	first, err := Load(s.seen)
	switch {
	case err != nil:
	case use.Served && len(first.certificates) == 0:
		err = errors.New("it has no certificate: set ssl.keystore.location and ssl.keystore.password, or ssl.keystore.type=PEM with a file that " +
			"holds the private key and its certificates")
	case use.Brokers:
		err = first.trusts(first)
	}
	if err != nil {
		return nil, fmt.Errorf("listener %s: %w", use.Listener, err)
	}
	s.current.Store(first)
	return s, nil
}

func look(settings config.SSLSettings) origin {
	at := origin{settings: settings}
	for i, file := range []string{settings.Keystore.Location, settings.Truststore.Location} {
		if info, err := os.Stat(file); err == nil {
			at.modified[i] = info.ModTime()
		}
	}
	return at
}

// context returns what is in force now.
func (s *Source) context() *Context {
	if s.looking.TryLock() {
		s.renew()
		s.looking.Unlock()
	}
	return s.current.Load()
}

// renew takes in what has changed. The caller holds looking.
func (s *Source) renew() {
	settings, now := s.settings(), s.nowMs()
	if !s.recheck.Swap(false) && now-s.lookedMs < lookIntervalMs && reflect.DeepEqual(settings, s.seen) {
		return
	}
	s.seen, s.lookedMs = settings, now
	at := look(settings)
	if reflect.DeepEqual(at, s.loaded) {
		return
	}
	next, err := Load(settings)
	if err == nil && reflect.DeepEqual(settings, s.loaded.settings) { // else a client has changed them, and Check has looked at it, perhaps before a restart
		err = s.replaces(next)
	}
	if err != nil {
		if err.Error() != s.complaint {
			s.log.Error("a new certificate or trust store cannot be used, the old ones stay", zap.String("listener", s.use.Listener), zap.Error(err))
		}
		s.complaint = err.Error()
		return
	}
	s.log.Info("new certificates or trust store", zap.String("listener", s.use.Listener))
	s.loaded, s.complaint = at, ""
	s.current.Store(next)
}

// replaces says why something must not take the place of what is in force while others know and trust that.
func (s *Source) replaces(next *Context) error {
	current := s.current.Load()
	if s.use.Brokers { // not all brokers change at once
		if err := errors.Join(next.trusts(next), next.trusts(current), current.trusts(next)); err != nil {
			return err
		}
	}
	return next.replaces(current)
}

// Check says why settings could not take the place of those in force. Where they are the same, something else of the broker is to change, or a client names the
// same files again, to have them looked at.
func (s *Source) Check(settings config.SSLSettings) error {
	s.recheck.Store(true)
	if reflect.DeepEqual(settings, s.settings()) {
		return nil
	}
	s.context() // what is stored may be newer than what the last client has met
	next, err := Load(settings)
	if err != nil {
		return err
	}
	return s.replaces(next)
}

// Server is the configuration of a listener.
func (s *Source) Server() *tls.Config {
	return &tls.Config{
		MinVersion:         tls.VersionTLS12, // what GetConfigForClient returns counts
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return s.context().server, nil },
	}
}

// Dialer connects to an address.
type Dialer func(ctx context.Context, network, address string) (net.Conn, error)

// Dialer returns one that speaks TLS over what dial has connected. The handshake takes place when something is first sent.
func (s *Source) Dialer(dial Dialer) Dialer {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return tls.Client(conn, s.context().Client(host)), nil
	}
}
