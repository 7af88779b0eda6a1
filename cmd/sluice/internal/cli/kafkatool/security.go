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
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/ssl"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/internal/oauth"
)

// takeSecurity consumes the Java client's security properties. It stores the SASL account in login
// and returns the options for TLS and OAUTHBEARER.
func takeSecurity(s settings, login *connect.Security) ([]kgo.Opt, error) {
	protocol, err := takeChoice(s, "security.protocol", "plaintext", map[string]struct{ tls, sasl bool }{
		"plaintext": {}, "ssl": {tls: true}, "sasl_plaintext": {sasl: true}, "sasl_ssl": {tls: true, sasl: true},
	})
	if err != nil {
		return nil, err
	}
	stores := ssl.ClientSettings(s.take)
	options, err := takeSASL(s, protocol.sasl, login)
	login.TLS = protocol.tls
	if err != nil || !login.TLS {
		return options, err
	}
	loaded, err := ssl.Load(stores)
	if err != nil {
		return nil, err
	}
	return append(options, kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		host, _, _ := net.SplitHostPort(address) // the dialer reports a malformed address
		dialer := tls.Dialer{NetDialer: &net.Dialer{Timeout: defaultTimeout}, Config: loaded.Client(host)}
		return dialer.DialContext(ctx, network, address)
	})), nil
}

// takeSASL consumes the sasl.* properties, which count only if enabled.
func takeSASL(s settings, enabled bool, login *connect.Security) ([]kgo.Opt, error) {
	mechanism, options := s.take("sasl.mechanism", "GSSAPI"), jaasOptions(s.take("sasl.jaas.config", ""))
	switch {
	case !enabled:
		return nil, nil
	case mechanism == "OAUTHBEARER":
		source, err := takeTokenSource(s, options)
		return []kgo.Opt{kgo.SASL(source.Mechanism(oauth.Extensions(options)))}, err
	case !slices.Contains([]string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"}, mechanism):
		return nil, fmt.Errorf("sasl.mechanism=%s: want PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER", mechanism)
	case options["username"] == "" || options["password"] == "":
		return nil, errors.New("sasl.jaas.config must have a username and a password")
	}
	login.Mechanism = mechanism
	login.User = options["username"]
	login.Password = options["password"]
	login.DelegationToken = strings.EqualFold(options["tokenauth"], "true")
	return nil, nil
}

func takeTokenSource(s settings, options map[string]string) (oauth.Source, error) {
	const handlerKey = "sasl.login.callback.handler.class"
	if class := s.take(handlerKey, ""); class != "" && !strings.HasPrefix(class, "org.apache.kafka.common.security.oauthbearer.") {
		return nil, fmt.Errorf("%s=%s: Sluice cannot run Java classes", handlerKey, class)
	}
	take := func(key string) string { return s.take("sasl.oauthbearer."+key, "") }
	return oauth.FromJAAS(oauth.Grant{
		URL: take("token.endpoint.url"), Scope: take("scope"),
		ClientID: take("client.credentials.client.id"), ClientSecret: take("client.credentials.client.secret"),
		RefreshFactor: oauth.DefaultRefreshFactor, HTTP: oauth.NewHTTPClient(nil),
	}, options)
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
