package ssl

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// checkReplaces returns why next may not replace the current Context, or nil.
func (s *Source) checkReplaces(next *Context) error {
	current := s.current.Load()
	if s.use.Brokers { // as at the start
		if err := next.checkTrusts(next, x509.ExtKeyUsageServerAuth); err != nil {
			return err
		}
	}
	if len(next.certificates) == 0 && len(current.certificates) > 0 {
		return errors.New("the key store of a listener cannot be removed while the broker runs")
	}
	repairs := current.hasExpiredIssuer() && !next.hasExpiredIssuer()
	for _, role := range []func(*Context) error{s.checkAsServer, s.checkAsClient, s.checkAsPeer} {
		// Stores that fail in a role themselves, as with an expired certificate, are not worth keeping.
		// Refusing their successors would keep them for good.
		works := role(current) == nil
		err := role(next)
		if works && err != nil {
			return err
		}
		if !works && err == nil {
			repairs = true
		}
	}
	if s.use.Served {
		if err := next.checkKeepsChain(current); err != nil {
			return err
		}
	}
	if repairs { // Peers that reject the current certificate gain nothing from its names.
		return nil
	}
	return next.checkKeepsNames(current)
}

// checkAsServer leaves the issuer alone, because the clients' trust stores are unknown.
func (s *Source) checkAsServer(c *Context) error {
	if !s.use.Served {
		return nil
	}
	return c.checkUsable(x509.ExtKeyUsageServerAuth, "a server (serverAuth)")
}

func (s *Source) checkAsClient(c *Context) error {
	// Nodes that serve one listener have the same settings. A node that only dials it need not have them.
	presents := s.wasAsked.Load()
	if s.use.Served {
		presents = s.dials.Load() && c.server.ClientAuth != tls.NoClientCert
	}
	if !presents {
		return nil
	}
	return c.checkUsable(x509.ExtKeyUsageClientAuth, "a client of other nodes (clientAuth)")
}

// checkAsPeer lets this node's stores stand for those of the other nodes.
func (s *Source) checkAsPeer(c *Context) error {
	const usage = x509.ExtKeyUsageAny
	switch current := s.current.Load(); {
	case s.use.Brokers: // Not all brokers change at once, so old and new stores must accept each other.
		return errors.Join(c.checkTrusts(current, usage), current.checkTrusts(c, usage))
	case s.dials.Load():
		// Old and new need not accept each other here. A broker without a certificate takes any new trust
		// store, and would be cut off from controllers that kept their old certificates.
		return c.checkTrusts(c, usage)
	}
	return nil
}

// checkUsable returns an error if c has certificates, and none is valid now for a usage. A store may
// have one for each usage.
func (c *Context) checkUsable(usage x509.ExtKeyUsage, role string) error {
	var failures []error
	for _, one := range c.certificates {
		err := checkValid(one.Leaf, usage)
		if err == nil {
			return nil
		}
		failures = append(failures, fmt.Errorf("the certificate of %s is not valid for %s: %w", one.Leaf.Subject, role, withoutTime(err)))
	}
	return errors.Join(failures...)
}

// withoutTime removes the current time from an error, which would otherwise be logged as a new one at every check.
func withoutTime(err error) error {
	if invalid, _ := errors.AsType[x509.CertificateInvalidError](err); invalid.Reason == x509.Expired {
		return fmt.Errorf("its validity is from %s to %s", invalid.Cert.NotBefore, invalid.Cert.NotAfter)
	}
	return err
}

// checkTrusts returns why a node with c would reject a node with other, or nil.
func (c *Context) checkTrusts(other *Context, usage x509.ExtKeyUsage) error {
	presented := other.usable(x509.ExtKeyUsageAny) // an expired certificate may stay beside its successor
	if len(presented) == 0 {
		presented = other.certificates
	}
	for _, one := range presented {
		if err := c.verifyChain(chainOf(one), usage); err != nil {
			return fmt.Errorf("brokers would refuse each other: ssl.truststore.* does not trust the certificate of %s: %w", one.Leaf.Subject, withoutTime(err))
		}
	}
	return nil
}

// checkKeepsNames returns the name of old that c lacks, or nil. Peers rely on the old names.
func (c *Context) checkKeepsNames(old *Context) error {
	if len(old.certificates) == 0 {
		return nil
	}
	was, is := old.byPreference(x509.ExtKeyUsageAny)[0].Leaf, c.byPreference(x509.ExtKeyUsageAny)[0].Leaf
	if name := is.Subject.String(); !c.settings.AllowDNChanges && !strings.EqualFold(name, was.Subject.String()) {
		return fmt.Errorf("the new certificate is for %s, the current one for %s (see ssl.allow.dn.changes)", name, was.Subject)
	}
	if c.settings.AllowSANChanges {
		return nil
	}
	names := alternativeNames(is)
	for _, name := range alternativeNames(was) {
		if !slices.Contains(names, name) {
			return fmt.Errorf("the new certificate lacks the alternative name %s of the current one (see ssl.allow.san.changes)", name)
		}
	}
	return nil
}

func alternativeNames(c *x509.Certificate) []string {
	names := slices.Concat(c.DNSNames, c.EmailAddresses)
	for _, ip := range c.IPAddresses {
		names = append(names, ip.String())
	}
	for _, uri := range c.URIs {
		names = append(names, uri.String())
	}
	return names
}
