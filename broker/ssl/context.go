// Package ssl serves and dials TLS as the ssl.* settings say. Kafka calls TLS by its old name, and so do its settings and this package.
package ssl

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sluice/broker/config"
)

// Context is what the settings of one listener come to: certificates, trust and versions, for both ends of a connection.
type Context struct {
	settings     config.SSLSettings
	certificates []tls.Certificate // of this node; there may be none
	trusted      *x509.CertPool    // nil: whom the system trusts
	server       *tls.Config
	base         *tls.Config // what connections to other nodes have in common
}

// Load reads the key store and the trust store and checks the settings. Its errors name the setting to change, and hold no secret.
func Load(settings config.SSLSettings) (*Context, error) {
	c := &Context{settings: settings}
	var err error
	if c.certificates, err = keyStore(settings.Keystore); err != nil {
		return nil, err
	}
	if c.trusted, err = trustStore(settings.Truststore); err != nil {
		return nil, err
	}
	common := tls.Config{Certificates: c.certificates}
	if common.MinVersion, common.MaxVersion, err = versions(settings.EnabledProtocols); err != nil {
		return nil, err
	}
	if err := limitCiphers(&common, settings.CipherSuites); err != nil {
		return nil, err
	}
	if a := settings.EndpointIdentificationAlgorithm; a != "" && !strings.EqualFold(a, "https") {
		return nil, fmt.Errorf("ssl.endpoint.identification.algorithm=%s: there is https, or nothing for no check", a)
	}
	c.server, c.base = common.Clone(), &common
	c.server.ClientCAs = c.trusted
	c.server.ClientAuth = map[string]tls.ClientAuthType{"required": tls.RequireAndVerifyClientCert, "requested": tls.VerifyClientCertIfGiven}[settings.ClientAuth]
	return c, nil
}

// protocols are the versions of TLS by the names that Java has for them, from tls.VersionTLS10 on.
var protocols = []string{"TLSv1", "TLSv1.1", "TLSv1.2", "TLSv1.3"}

// versions returns the oldest and the newest of the enabled protocols, between which none may be left out.
func versions(enabled []string) (oldest, newest uint16, err error) {
	if len(enabled) == 0 {
		return tls.VersionTLS12, tls.VersionTLS13, nil
	}
	if i := slices.IndexFunc(enabled, func(name string) bool { return !slices.Contains(protocols, name) }); i >= 0 {
		return 0, 0, fmt.Errorf("ssl.enabled.protocols: %q is not among %s", enabled[i], strings.Join(protocols, ", "))
	}
	count := 0
	for i, name := range protocols {
		if slices.Contains(enabled, name) {
			newest = tls.VersionTLS10 + uint16(i)
			oldest = cmp.Or(oldest, newest)
			count++
		}
	}
	if int(newest-oldest) != count-1 {
		return 0, 0, fmt.Errorf("ssl.enabled.protocols=%s: a version between the oldest and the newest cannot be left out", strings.Join(enabled, ","))
	}
	return oldest, newest, nil
}

// limitCiphers leaves only the named cipher suites. Go's library uses all of TLS 1.3 or none.
func limitCiphers(c *tls.Config, names []string) error {
	if len(names) == 0 {
		return nil
	}
	unknown := slices.Clone(names)
	var named, left []string // of TLS 1.3
	for _, s := range append(tls.CipherSuites(), tls.InsecureCipherSuites()...) {
		isNamed := slices.Contains(names, s.Name)
		unknown = slices.DeleteFunc(unknown, func(name string) bool { return name == s.Name })
		switch isOfTLS13 := slices.Contains(s.SupportedVersions, tls.VersionTLS13); {
		case isNamed && isOfTLS13:
			named = append(named, s.Name)
		case isNamed:
			c.CipherSuites = append(c.CipherSuites, s.ID)
		case isOfTLS13:
			left = append(left, s.Name)
		}
	}
	switch {
	case len(unknown) > 0:
		return fmt.Errorf("ssl.cipher.suites: %q is not known", unknown[0])
	case named == nil:
		c.MaxVersion = min(c.MaxVersion, tls.VersionTLS12)
	case left != nil && c.MaxVersion >= tls.VersionTLS13:
		return fmt.Errorf("ssl.cipher.suites: those of TLS 1.3 are used all or none: name %s, too, or leave out %s", strings.Join(left, " and "), strings.Join(named, " and "))
	}
	if c.CipherSuites == nil {
		c.MinVersion = max(c.MinVersion, tls.VersionTLS13)
	}
	if c.MinVersion > c.MaxVersion {
		return errors.New("ssl.cipher.suites: none of them is for a version in ssl.enabled.protocols")
	}
	return nil
}

// Client returns the configuration for a connection to host.
func (c *Context) Client(host string) *tls.Config {
	to := c.base.Clone()
	to.ServerName = host
	to.InsecureSkipVerify = true // VerifyConnection does it, for names that only the subject has, too
	to.VerifyConnection = func(s tls.ConnectionState) error { return c.verify(s.PeerCertificates, host) }
	return to
}

// verify checks another node's certificates and, where ssl.endpoint.identification.algorithm says so, that they are for the host dialed.
func (c *Context) verify(chain []*x509.Certificate, host string) error {
	if err := c.vouch(chain); err != nil {
		return err
	}
	if c.settings.EndpointIdentificationAlgorithm == "" {
		return nil
	}
	leaf := *chain[0]
	if len(leaf.DNSNames) == 0 && leaf.Subject.CommonName != "" {
		leaf.DNSNames = []string{leaf.Subject.CommonName} // as Java does, and keytool makes them
	}
	return leaf.VerifyHostname(host)
}

// vouch checks certificates of another node, its own first.
func (c *Context) vouch(chain []*x509.Certificate) error {
	options := x509.VerifyOptions{Roots: c.trusted, Intermediates: x509.NewCertPool()}
	for _, above := range chain[1:] {
		options.Intermediates.AddCert(above)
	}
	_, err := chain[0].Verify(options)
	return err
}

// trusts says why a node with these settings would refuse another one with those of other.
func (c *Context) trusts(other *Context) error {
	for _, one := range other.certificates {
		chain := make([]*x509.Certificate, len(one.Certificate))
		for i, der := range one.Certificate {
			chain[i], _ = x509.ParseCertificate(der) // it has been parsed before
		}
		if err := c.vouch(chain); err != nil {
			return fmt.Errorf("brokers would refuse each other: ssl.truststore.* does not vouch for the certificate of %s: %w", one.Leaf.Subject, err)
		}
	}
	return nil
}

// replaces says why a context must not take the place of an older one while the broker runs: clients and other nodes know the name.
func (c *Context) replaces(old *Context) error {
	switch {
	case len(old.certificates) == 0:
		return nil
	case len(c.certificates) == 0:
		return errors.New("the key store of a listener cannot be taken away while the broker runs")
	}
	was, is := old.certificates[0].Leaf, c.certificates[0].Leaf
	if name := is.Subject.String(); !c.settings.AllowDNChanges && !strings.EqualFold(name, was.Subject.String()) {
		return fmt.Errorf("the new certificate is for %s, the one in use for %s (see ssl.allow.dn.changes)", name, was.Subject)
	}
	if c.settings.AllowSANChanges {
		return nil
	}
	names := alternativeNames(is)
	for _, name := range alternativeNames(was) {
		if !slices.Contains(names, name) {
			return fmt.Errorf("the new certificate lacks the alternative name %s of the one in use (see ssl.allow.san.changes)", name)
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
