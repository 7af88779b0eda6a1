// Package ssl builds server and client TLS configurations from Kafka's ssl.* settings, and reloads
// them when they change.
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

// Context is a listener's loaded certificates, trust store and protocol versions. It is immutable.
type Context struct {
	settings     config.SSLSettings
	certificates []tls.Certificate   // this node's; may be empty
	trusted      *x509.CertPool      // nil: the system's authorities
	authorities  []*x509.Certificate // in trusted
	server       *tls.Config
	base         *tls.Config // the template for outgoing connections
	warnings     []error     // what Load left out
}

// Load reads the stores and validates the settings. Errors name the setting and contain no secret.
func Load(settings config.SSLSettings) (*Context, error) {
	c := &Context{settings: settings}
	var err error
	c.certificates, err = keyStore(settings.Keystore)
	if err != nil {
		return nil, err
	}
	c.authorities, c.warnings, err = trustStore(settings.Truststore)
	if err != nil {
		return nil, err
	}
	if c.authorities != nil {
		c.trusted = x509.NewCertPool()
	}
	for _, authority := range c.authorities {
		c.trusted.AddCert(authority)
	}
	common := tls.Config{Certificates: c.certificates}
	common.MinVersion, common.MaxVersion, err = versions(settings.EnabledProtocols)
	if err != nil {
		return nil, err
	}
	suites, err := c.supportedSuites(settings.CipherSuites)
	if err != nil {
		return nil, err
	}
	if err := limitCiphers(&common, suites); err != nil {
		return nil, err
	}
	if a := settings.EndpointIdentificationAlgorithm; a != "" && !strings.EqualFold(a, "https") {
		return nil, fmt.Errorf("ssl.endpoint.identification.algorithm=%s: want https, or empty to disable the check", a)
	}
	c.server, c.base = common.Clone(), &common
	c.base.GetClientCertificate = c.clientCertificate
	if len(c.certificates) > 1 {
		c.server.Certificates = nil // or crypto/tls would choose for a client that names no host
		c.server.GetCertificate = c.serverCertificate
	}
	c.server.ClientCAs = c.trusted
	c.server.ClientAuth = map[string]tls.ClientAuthType{"required": tls.RequireAndVerifyClientCert, "requested": tls.VerifyClientCertIfGiven}[settings.ClientAuth]
	return c, nil
}

// protocols are Java's names of the TLS versions, starting at tls.VersionTLS10.
var protocols = []string{"TLSv1", "TLSv1.1", "TLSv1.2", "TLSv1.3"}

// versions returns the range of the enabled protocols, which must be contiguous.
func versions(enabled []string) (oldest, newest uint16, err error) {
	if len(enabled) == 0 {
		return tls.VersionTLS12, tls.VersionTLS13, nil
	}
	if i := slices.IndexFunc(enabled, func(name string) bool { return !slices.Contains(protocols, name) }); i >= 0 {
		return 0, 0, fmt.Errorf("ssl.enabled.protocols: %q is not one of %s", enabled[i], strings.Join(protocols, ", "))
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
		return 0, 0, fmt.Errorf("ssl.enabled.protocols=%s: the versions must be contiguous", strings.Join(enabled, ","))
	}
	return oldest, newest, nil
}

func allSuites() []*tls.CipherSuite { return append(tls.CipherSuites(), tls.InsecureCipherSuites()...) }

// supportedSuites leaves out, with a warning, the suites that Java has and Go lacks, such as those
// with DHE. At least one must remain, because an empty list means all.
func (c *Context) supportedSuites(names []string) (supported []string, err error) {
	for _, name := range names {
		switch {
		case slices.ContainsFunc(allSuites(), func(s *tls.CipherSuite) bool { return s.Name == name }):
			supported = append(supported, name)
		case strings.HasPrefix(name, "TLS_") || strings.HasPrefix(name, "SSL_"):
			c.warnings = append(c.warnings, fmt.Errorf("ssl.cipher.suites: skipping the unsupported suite %q", name))
		default:
			return nil, fmt.Errorf("ssl.cipher.suites: unknown suite %q", name)
		}
	}
	if len(names) > 0 && supported == nil {
		return nil, errors.New("ssl.cipher.suites: none of the suites is supported; add one with ECDHE, or those of TLS 1.3")
	}
	return supported, nil
}

// limitCiphers enables only the named suites. crypto/tls cannot disable single TLS 1.3 suites.
func limitCiphers(c *tls.Config, names []string) error {
	if len(names) == 0 {
		return nil
	}
	var named, left []string // of TLS 1.3
	for _, s := range allSuites() {
		isNamed := slices.Contains(names, s.Name)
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
	case named == nil:
		c.MaxVersion = min(c.MaxVersion, tls.VersionTLS12)
	case left != nil && c.MaxVersion >= tls.VersionTLS13:
		return fmt.Errorf("ssl.cipher.suites: TLS 1.3 suites are enabled all or none: add %s, or remove %s", strings.Join(left, " and "), strings.Join(named, " and "))
	}
	if c.CipherSuites == nil {
		c.MinVersion = max(c.MinVersion, tls.VersionTLS13)
	}
	if c.MinVersion > c.MaxVersion {
		return errors.New("ssl.cipher.suites: no suite matches a version in ssl.enabled.protocols")
	}
	return nil
}

// Client returns the configuration for a connection to host.
func (c *Context) Client(host string) *tls.Config {
	to := c.base.Clone()
	to.ServerName = host
	to.InsecureSkipVerify = true // VerifyConnection verifies, and also accepts a common name
	to.VerifyConnection = func(s tls.ConnectionState) error { return c.verify(s.PeerCertificates, host) }
	return to
}

// verify checks a peer's chain and, if endpoint identification is on, its host name.
func (c *Context) verify(chain []*x509.Certificate, host string) error {
	if err := c.verifyChain(chain, x509.ExtKeyUsageServerAuth); err != nil {
		return err
	}
	if c.settings.EndpointIdentificationAlgorithm == "" {
		return nil
	}
	leaf := *chain[0]
	if len(leaf.DNSNames) == 0 && leaf.Subject.CommonName != "" {
		leaf.DNSNames = []string{leaf.Subject.CommonName} // as in Java; keytool omits alternative names by default
	}
	return leaf.VerifyHostname(host)
}

// verifyChain checks a chain, leaf first, against the trust store.
func (c *Context) verifyChain(chain []*x509.Certificate, usage x509.ExtKeyUsage) error {
	options := x509.VerifyOptions{Roots: c.trusted, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{usage}}
	for _, issuer := range chain[1:] {
		options.Intermediates.AddCert(issuer)
	}
	_, err := chain[0].Verify(options)
	return err
}
