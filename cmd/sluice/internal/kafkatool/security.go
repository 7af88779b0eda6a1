package kafkatool

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/ssl"
	"sluice/cmd/sluice/cli/connect"
)

// takeSecurity consumes the Java client's security properties. It stores the SASL account in login
// and returns the options for TLS.
func takeSecurity(s settings, login *connect.Security) ([]kgo.Opt, error) {
	protocol, err := takeChoice(s, "security.protocol", "plaintext", map[string]struct{ tls, sasl bool }{
		"plaintext": {}, "ssl": {tls: true}, "sasl_plaintext": {sasl: true}, "sasl_ssl": {tls: true, sasl: true},
	})
	if err != nil {
		return nil, err
	}
	mechanism, jaas, stores := s.take("sasl.mechanism", "GSSAPI"), s.take("sasl.jaas.config", ""), ssl.ClientSettings(s.take)
	if protocol.sasl {
		if !slices.Contains([]string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"}, mechanism) {
			return nil, fmt.Errorf("sasl.mechanism=%s: want PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512", mechanism)
		}
		options := jaasOptions(jaas)
		login.Mechanism, login.User, login.Password = mechanism, options["username"], options["password"]
		if login.User == "" || login.Password == "" {
			return nil, errors.New("sasl.jaas.config must have a username and a password")
		}
	}
	if login.TLS = protocol.tls; !login.TLS {
		return nil, nil
	}
	loaded, err := ssl.Load(stores)
	if err != nil {
		return nil, err
	}
	return []kgo.Opt{kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		host, _, _ := net.SplitHostPort(address) // the dialer reports a malformed address
		dialer := tls.Dialer{NetDialer: &net.Dialer{Timeout: defaultTimeout}, Config: loaded.Client(host)}
		return dialer.DialContext(ctx, network, address)
	})}, nil
}

var (
	jaasOption = regexp.MustCompile(`(\w+)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'|([^\s;]+))`)
	jaasEscape = regexp.MustCompile(`\\(.)`)
)

// jaasOptions returns the NAME=VALUE options of a JAAS entry.
func jaasOptions(entry string) map[string]string {
	options := map[string]string{}
	for _, match := range jaasOption.FindAllStringSubmatch(entry, -1) {
		options[match[1]] = jaasEscape.ReplaceAllString(match[2]+match[3]+match[4], "$1")
	}
	return options
}

func isCertificateError(err error) bool {
	return connect.WantsCertificate(err) || errors.As(err, new(x509.UnknownAuthorityError)) ||
		errors.As(err, new(x509.HostnameError)) || errors.As(err, new(x509.CertificateInvalidError))
}
