package kafkatool

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/security/ssl"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/internal/auth/kerberos"
	"sluice/internal/auth/oauth"
	"sluice/internal/java"
)

// takeSecurity consumes the Java client's security properties. It stores the SASL account in login
// and returns the options for TLS and OAUTHBEARER.
func takeSecurity(s settings, environ []string, login *connect.Security) ([]kgo.Opt, error) {
	protocol, err := takeChoice(s, "security.protocol", "plaintext", map[string]struct{ tls, sasl bool }{
		"plaintext": {}, "ssl": {tls: true}, "sasl_plaintext": {sasl: true}, "sasl_ssl": {tls: true, sasl: true},
	})
	if err != nil {
		return nil, err
	}
	stores := ssl.ClientSettings(s.take)
	options, err := takeSASL(s, environ, protocol.sasl, login)
	login.TLS = protocol.tls
	if err != nil || !login.TLS {
		return options, err
	}
	if location, password := java.TrustStore(environ); location != "" && stores.Truststore.Location+stores.Truststore.Certificates == "" {
		stores.Truststore.Type = "JKS"
		stores.Truststore.Location = location
		stores.Truststore.Password = password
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
func takeSASL(s settings, environ []string, enabled bool, login *connect.Security) ([]kgo.Opt, error) {
	if !enabled {
		maps.DeleteFunc(s, func(key, _ string) bool { return strings.HasPrefix(key, "sasl.") })
		return nil, nil
	}
	mechanism := s.take("sasl.mechanism", kerberos.Mechanism)
	options, err := loginOptions(s.take("sasl.jaas.config", ""), environ, mechanism)
	switch {
	case err != nil:
		return nil, err
	case mechanism == "OAUTHBEARER":
		source, err := takeTokenSource(s, options)
		return []kgo.Opt{kgo.SASL(source.Mechanism(oauth.Extensions(options)))}, err
	case mechanism == kerberos.Mechanism:
		return nil, takeKerberos(s, options, login)
	case !slices.Contains([]string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"}, mechanism):
		return nil, fmt.Errorf("sasl.mechanism=%s: want PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or GSSAPI", mechanism)
	case options["username"] == "" || options["password"] == "":
		return nil, errors.New("sasl.jaas.config, or the KafkaClient section of the JAAS file in KAFKA_OPTS, must have a username and a password")
	}
	login.Mechanism = mechanism
	login.User = options["username"]
	login.Password = options["password"]
	login.DelegationToken = strings.EqualFold(options["tokenauth"], "true")
	return nil, nil
}

func takeKerberos(s settings, options map[string]string, login *connect.Security) error {
	l, err := kerberos.FromJAAS(options, s.take("sasl.kerberos.service.name", ""))
	if err != nil {
		return fmt.Errorf("sasl.mechanism is GSSAPI, which is the default: %w", err)
	}
	login.Mechanism = kerberos.Mechanism
	login.User = l.Principal
	login.Keytab = l.Keytab
	login.TicketCache = l.TicketCache
	login.Service = l.Service
	return nil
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

// loginOptions returns the options of sasl.jaas.config, or else of the JAAS file's KafkaClient
// section. Of several modules, it prefers the mechanism's own.
func loginOptions(inline string, environ []string, mechanism string) (map[string]string, error) {
	var modules []java.LoginModule
	var err error
	source := java.JAASFile(environ)
	if inline != "" {
		source = "sasl.jaas.config"
		modules, err = java.ParseInlineJAAS(strings.TrimSuffix(inline, ";") + ";") // the semicolon is often lost in a shell
	} else if source != "" {
		modules, err = java.ReadJAASSection(source, "KafkaClient")
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", source, err)
	}
	if len(modules) == 0 {
		return nil, nil
	}
	classes := map[string]string{"PLAIN": java.PlainModule, "OAUTHBEARER": java.BearerModule, kerberos.Mechanism: java.KerberosModule}
	own := cmp.Or(classes[mechanism], java.ScramModule)
	at := slices.IndexFunc(modules, func(m java.LoginModule) bool { return m.Class == own })
	return modules[max(at, 0)].Options, nil
}

// classProperties name Java classes that decide how a client logs in, or whom it trusts.
var classProperties = []string{"ssl.engine.factory.class", "sasl.client.callback.handler.class", "sasl.login.class"}

// checkClasses refuses properties that would need Java code to give the intended security.
func checkClasses(s settings) error {
	for _, key := range classProperties {
		if class := s.take(key, ""); class != "" && !strings.HasPrefix(class, "org.apache.kafka.") {
			return fmt.Errorf("%s=%s: Sluice cannot run Java classes", key, class)
		}
	}
	for _, provider := range splitList(s["config.providers"]) {
		for _, key := range slices.Sorted(maps.Keys(s)) {
			if strings.Contains(s[key], "${"+provider+":") { // the placeholder itself would be sent
				return fmt.Errorf("%s: config providers are not supported; write the value itself", key)
			}
		}
	}
	return nil
}

// securityTuning has the prefixes of the Java client's security properties that change no result.
var securityTuning = []string{
	"ssl.protocol", "ssl.provider", "ssl.keymanager.algorithm", "ssl.trustmanager.algorithm", "ssl.secure.random.implementation",
	"sasl.kerberos.", "sasl.login.", "sasl.oauthbearer.", "security.providers",
}

// isUnknownSecurityProperty reports whether a property that nothing has consumed may be a typo that
// matters.
func isUnknownSecurityProperty(key string) bool {
	hasPrefix := func(prefix string) bool { return strings.HasPrefix(key, prefix) }
	return slices.ContainsFunc([]string{"ssl.", "sasl.", "security."}, hasPrefix) && !slices.ContainsFunc(securityTuning, hasPrefix)
}

func isCertificateError(err error) bool {
	return connect.WantsCertificate(err) || errors.As(err, new(x509.UnknownAuthorityError)) ||
		errors.As(err, new(x509.HostnameError)) || errors.As(err, new(x509.CertificateInvalidError))
}
