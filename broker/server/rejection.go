package server

import (
	"crypto/tls"
	"errors"
	"net"
	"strings"

	"sluice/protocol/frame"
)

// A Rejection says why the server serves no request of a new connection.
type Rejection int

// The rejections.
const (
	RejectedForCount       Rejection = iota // its address has as many connections as the limits allow
	RejectedForRate                         // by Options.ThrottleIP
	RejectedForCertificate                  // the listener requires one that it trusts
	RejectedForHandshake                    // the TLS handshake has failed for another reason
	RejectedForTLS                          // the client uses TLS, and the listener does not
	RejectedForPlaintext                    // the listener uses TLS, and the client does not
	RejectedForTotal                        // it waits, because the listener or the broker has its most connections
	RejectedForMemory                       // it waits, because connections use all of their memory
)

// RejectionWatcher is a Dispatcher that learns of the connections that the server turns away.
type RejectionWatcher interface {
	// Rejected must not block, because the listener accepts no connection meanwhile.
	Rejected(remote net.Addr, why Rejection)
	// Dropped reports that the server has closed a connection that had made a request. The names are
	// those of the last Identify, or empty before a login. It runs on any goroutine, and must not block.
	Dropped(remote net.Addr, principalName, clientID string, reason error)
}

func (s *Server) reportRejection(socket net.Conn, why Rejection) {
	if watcher, watches := s.dispatcher.(RejectionWatcher); watches {
		watcher.Rejected(socket.RemoteAddr(), why)
	}
}

// reportClose tells the dispatcher why the server has closed a connection. It lists the reasons to leave
// out, so that a new one is reported.
func (c *Conn) reportClose(reason error) {
	watcher, watches := c.server.dispatcher.(RejectionWatcher)
	id := c.stats.identity.Load()
	switch {
	case !watches:
	case id == nil: // it may be no Kafka client
	case errors.Is(reason, errIdle), errors.Is(reason, errDraining): // clients expect these
	case errors.As(reason, new(hangup)): // the dispatcher's own decision
	case errors.As(reason, new(*frame.BadLength)): // see reportOversize
	case c.awaitsLogin(): // with names, a client without an account could displace other reports
		watcher.Dropped(c.RemoteAddr(), "", "", reason)
	default:
		watcher.Dropped(c.RemoteAddr(), id.principalName, id.clientID, reason)
	}
}

// handshakeRejection classifies a failed TLS handshake. It returns false if the peer speaks neither TLS
// nor Kafka's protocol.
func handshakeRejection(err error) (_ Rejection, ok bool) {
	if notTLS, is := errors.AsType[tls.RecordHeaderError](err); is {
		// A client's first request is small, so its length starts with two zeros.
		return RejectedForPlaintext, notTLS.RecordHeader[0] == 0 && notTLS.RecordHeader[1] == 0
	}
	const missing = "didn't provide a certificate" // crypto/tls has no type for this error
	if errors.As(err, new(*tls.CertificateVerificationError)) || strings.Contains(err.Error(), missing) {
		return RejectedForCertificate, true
	}
	return RejectedForHandshake, true
}

// startsTLS reports whether the first bytes of a connection are those of a TLS handshake.
func startsTLS(b []byte) bool { return b[0] == 0x16 && b[1] == 0x03 }
