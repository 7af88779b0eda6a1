package ssl

// A key store may hold several certificates. crypto/tls would present the first that the peer supports,
// even if that one has expired or is for another usage.

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"slices"
)

// serverCertificate returns the best certificate that the client supports, or else the best of all.
func (c *Context) serverCertificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	candidates := c.byPreference(x509.ExtKeyUsageServerAuth)
	for _, one := range candidates {
		if hello.SupportsCertificate(&one) == nil {
			return &one, nil
		}
	}
	return &candidates[0], nil
}

// clientCertificate returns the best certificate that the server accepts, or an empty one.
func (c *Context) clientCertificate(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
	for _, one := range c.byPreference(x509.ExtKeyUsageClientAuth) {
		if request.SupportsCertificate(&one) == nil {
			return &one, nil
		}
	}
	return new(tls.Certificate), nil
}

// byPreference lists the usable certificates, and then all, for a peer that verifies none.
func (c *Context) byPreference(usage x509.ExtKeyUsage) []tls.Certificate {
	return append(c.usable(usage), c.certificates...)
}

// usable returns the certificates that are valid now for a usage, in the order of the store.
func (c *Context) usable(usage x509.ExtKeyUsage) []tls.Certificate {
	return slices.DeleteFunc(c.withoutSuperseded(), func(one tls.Certificate) bool { return checkValid(one.Leaf, usage) != nil })
}

// withoutSuperseded returns a copy of the store without what a renewal has left behind in it.
func (c *Context) withoutSuperseded() []tls.Certificate {
	return slices.DeleteFunc(slices.Clone(c.certificates), func(old tls.Certificate) bool {
		return slices.ContainsFunc(c.certificates, func(next tls.Certificate) bool { return supersedes(next, old) })
	})
}

// supersedes reports whether next is a valid renewal of old, which is not valid now.
func supersedes(next, old tls.Certificate) bool {
	return next.Leaf != old.Leaf && forSamePeers(next.Leaf, old.Leaf) && !chainOf(old).validNow() && chainOf(next).validNow()
}

// forSamePeers reports whether two certificates agree in all that peers choose one by. Otherwise some
// peers may depend on either one, and the operator must hear of its expiry.
func forSamePeers(a, b *x509.Certificate) bool {
	return bytes.Equal(a.RawSubject, b.RawSubject) &&
		bytes.Equal(a.RawIssuer, b.RawIssuer) &&
		slices.Equal(alternativeNames(a), alternativeNames(b)) &&
		slices.Equal(a.ExtKeyUsage, b.ExtKeyUsage) &&
		a.PublicKeyAlgorithm == b.PublicKeyAlgorithm
}

// checkValid returns why a certificate is not valid now for a usage, whoever has issued it, or nil.
func checkValid(leaf *x509.Certificate, usage x509.ExtKeyUsage) error {
	itself := x509.NewCertPool()
	itself.AddCert(leaf)
	_, err := leaf.Verify(x509.VerifyOptions{Roots: itself, KeyUsages: []x509.ExtKeyUsage{usage}})
	return err
}
