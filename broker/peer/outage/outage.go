// Package outage logs why a node cannot reach another.
//
// A node has many connections to each peer, and retries some of them many times a second. They all
// report to one Log, which is silent about a short outage, such as a peer's restart, and writes a few
// lines about a long one.
package outage

import (
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
	"unicode"

	"go.uber.org/zap"

	"sluice/protocol/frame"
	"sluice/replication/transport"
)

const (
	// patience is how long connections must fail before the first warning. It applies to every cause:
	// while a peer restarts, its name may not resolve, and a proxy may accept and close connections.
	patience = 10 * time.Second
	// An address gets one warning per cause, and at most maxCauses, in each repeatInterval.
	maxCauses      = 3
	repeatInterval = 5 * time.Minute
	// forgetAfter ends an outage whose address the node no longer tries. The first failure of the
	// peer's next restart would otherwise look like the end of a long outage.
	forgetAfter = time.Minute
)

// A Log is safe for concurrent use.
type Log struct {
	log *zap.Logger

	mu      sync.Mutex
	outages map[string]*outage // by address, from a failure until a success or forgetAfter
}

// An outage is a series of failed connections to one address.
type outage struct {
	began    time.Time // the start of the attempt that failed first
	failedAt time.Time // the latest failure
	warnedAt time.Time // the start of the current repeatInterval; zero before the first warning
	causes   []string  // those logged since warnedAt
}

// NewLog returns a Log that knows no outage.
func NewLog(log *zap.Logger) *Log { return &Log{log: log, outages: map[string]*outage{}} }

// Connecting implements transport.Options.Connecting.
func (l *Log) Connecting(to transport.Node) (done func(error)) {
	began := time.Now()
	return func(err error) {
		l.mu.Lock()
		defer l.mu.Unlock()
		if err == nil {
			l.reachedLocked(to)
		} else {
			l.failedLocked(to, began, err)
		}
	}
}

func (l *Log) reachedLocked(to transport.Node) {
	if o := l.outages[to.Address()]; o != nil && !o.warnedAt.IsZero() {
		l.log.Info("reached the node again", peerFields(to)...)
	}
	delete(l.outages, to.Address())
}

func (l *Log) failedLocked(to transport.Node, began time.Time, err error) {
	maps.DeleteFunc(l.outages, func(_ string, o *outage) bool { return began.Sub(o.failedAt) > forgetAfter })
	o := l.outages[to.Address()]
	if o == nil {
		o = &outage{began: began}
		l.outages[to.Address()] = o
	}
	now := time.Now()
	o.failedAt = now
	if now.Sub(o.began) < patience {
		return
	}
	if now.Sub(o.warnedAt) >= repeatInterval {
		o.warnedAt = now
		o.causes = nil
	}
	cause := withoutDigits(err.Error())
	if len(o.causes) == maxCauses || slices.Contains(o.causes, cause) {
		return
	}
	o.causes = append(o.causes, cause)
	l.log.Warn("cannot reach another node; retrying",
		append(peerFields(to), zap.Duration("failing_for", now.Sub(o.began).Round(time.Second)), zap.Error(err), hint(err))...)
}

func peerFields(to transport.Node) []zap.Field {
	fields := []zap.Field{zap.String("address", to.Address())}
	if to.ID >= 0 { // the ID of a bootstrap server is unknown
		fields = append(fields, zap.Int32("peer", to.ID))
	}
	return fields
}

// withoutDigits removes what differs between failures with one cause, such as local ports and times.
func withoutDigits(text string) string {
	return strings.Join(strings.FieldsFunc(text, unicode.IsDigit), "")
}

// hint explains the errors whose own text names no cause.
func hint(err error) zap.Field {
	const check = "; check the port, and that both nodes give the listener the same security protocol"
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET):
		return zap.String("hint", "the peer closed the connection, and its log may say why"+check)
	case errors.As(err, new(*frame.BadLength)):
		return zap.String("hint", "the response is not in Kafka's protocol"+check)
	}
	return zap.Skip()
}
