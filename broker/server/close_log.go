package server

import (
	"errors"
	"net"
	"regexp"
	"sync"
	"time"

	"go.uber.org/zap"
)

// A peer with the wrong protocol or certificate reconnects for ever, and fails in the same way each time.
const (
	repeatInterval = time.Minute
	maxFailures    = 1024 // remembered in one interval; only closeLogsPerSecond limits further ones
)

// numbers matches what differs between the repeats of a reason, such as ports and times.
var numbers = regexp.MustCompile(`\d+`)

// A failure is why a host's connection was closed before its first request.
type failure struct{ listener, host, reason string }

// loggedFailures is the set of failures that the log has for the current repeatInterval.
type loggedFailures struct {
	mu    sync.Mutex
	until time.Time        // the end of the interval
	seen  map[failure]bool // at most maxFailures
}

// logOnce calls log, which reports whether it wrote a line, unless the set has f.
func (l *loggedFailures) logOnce(f failure, log func() bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now := time.Now(); !now.Before(l.until) {
		l.until = now.Add(repeatInterval)
		l.seen = map[failure]bool{}
	}
	if l.seen[f] {
		return
	}
	if written := log(); written && len(l.seen) < maxFailures {
		l.seen[f] = true
	}
}

// logClose logs why the server has closed the connection.
func (c *Conn) logClose(reason error) {
	if c.stats.identity.Load() != nil {
		c.writeCloseLine(reason)
		return
	}
	const keyBytes = 200 // a reason can quote the peer's certificate
	text := reason.Error()
	host, _, _ := net.SplitHostPort(c.RemoteAddr().String())
	f := failure{c.listener, host, numbers.ReplaceAllString(text[:min(len(text), keyBytes)], "")}
	c.server.failures.logOnce(f, func() bool { return c.writeCloseLine(reason) })
}

// writeCloseLine returns false if the log's level or sampling has dropped the line.
func (c *Conn) writeCloseLine(reason error) bool {
	level := zap.InfoLevel
	if errors.Is(reason, errIdle) {
		level = zap.DebugLevel
	}
	entry := c.server.closeLog.Check(level, "closing a connection")
	if entry == nil {
		return false
	}
	entry.Write(zap.String("reason", reason.Error()), zap.String("listener", c.listener), zap.Stringer("remote", c.RemoteAddr()),
		zap.String("software", c.ClientSoftware().Name))
	return true
}
