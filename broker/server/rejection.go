package server

import (
	"crypto/tls"
	"errors"
	"net"
	"strings"
)

// A Rejection says why the server has closed a connection before its first request.
type Rejection int

// The rejections.
const (
	RejectedForCount       Rejection = iota // its address has as many connections as the limits allow
	RejectedForRate                         // by Options.ThrottleIP
	RejectedForCertificate                  // the listener requires one that it trusts
)

// RejectionWatcher is a Dispatcher that learns of the connections from which it gets no request.
type RejectionWatcher interface {
	// Rejected must not block, because the listener accepts no connection meanwhile.
	Rejected(remote net.Addr, why Rejection)
}

func (s *Server) reportRejection(socket net.Conn, why Rejection) {
	if watcher, watches := s.dispatcher.(RejectionWatcher); watches {
		watcher.Rejected(socket.RemoteAddr(), why)
	}
}

// isCertificateFailure reports whether a TLS handshake has failed for the client's certificate. Other
// failures may come from a port scanner or another protocol.
func isCertificateFailure(err error) bool {
	const missing = "didn't provide a certificate" // crypto/tls has no type for this error
	return errors.As(err, new(*tls.CertificateVerificationError)) || strings.Contains(err.Error(), missing)
}
