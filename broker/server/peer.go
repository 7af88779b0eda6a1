package server

import (
	"crypto/tls"
	"crypto/x509"
)

// PeerCertificate returns the client's verified TLS certificate, or nil if it presented none.
func (c *Conn) PeerCertificate() *x509.Certificate {
	if encrypted, ok := c.socket.(*tls.Conn); ok {
		if chains := encrypted.ConnectionState().VerifiedChains; len(chains) > 0 {
			return chains[0][0]
		}
	}
	return nil
}
