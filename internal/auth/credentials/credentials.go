// Package credentials turns TLS and SASL settings into what a Kafka client needs. The settings hold
// contents, never paths, so they can travel from a command to a broker. Brokers store their JSON, so
// fields may be added but not changed. No error contains a secret.
package credentials

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/aws"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"sluice/internal/auth/kerberos"
	"sluice/internal/auth/oauth"
)

// The SASL mechanisms.
const (
	Plain    = "PLAIN"
	Scram256 = "SCRAM-SHA-256"
	Scram512 = "SCRAM-SHA-512"
	Bearer   = "OAUTHBEARER"
	Kerberos = kerberos.Mechanism
	// AWS is Amazon MSK's IAM access control. The user and the password are an access key's ID and secret.
	AWS = "AWS_MSK_IAM"
)

// Mechanisms returns the mechanisms of Login.SASL.
func Mechanisms() []string { return []string{Plain, Scram256, Scram512, Bearer, Kerberos, AWS} }

// TLS is a client's side of a TLS connection. A nil *TLS means plaintext.
type TLS struct {
	CA         string `json:"ca,omitempty"`   // PEM; empty trusts the system's authorities
	Cert       string `json:"cert,omitempty"` // PEM, with Key
	Key        string `json:"key,omitempty"`
	ServerName string `json:"serverName,omitempty"`
	Insecure   bool   `json:"insecure,omitempty"`
}

// ErrNoAuthority means that TLS.CA holds no certificate.
var ErrNoAuthority = errors.New("the authorities to trust have no certificate in PEM form")

// Config is nil for plaintext. An error other than ErrNoAuthority is about the certificate and its key.
func (t *TLS) Config() (*tls.Config, error) {
	if t == nil {
		return nil, nil
	}
	c := &tls.Config{ServerName: t.ServerName, InsecureSkipVerify: t.Insecure} //nolint:gosec // only at the user's request
	if t.CA != "" {
		c.RootCAs = x509.NewCertPool()
		if !c.RootCAs.AppendCertsFromPEM([]byte(t.CA)) {
			return nil, ErrNoAuthority
		}
	}
	if t.Cert != "" || t.Key != "" {
		pair, err := tls.X509KeyPair([]byte(t.Cert), []byte(t.Key))
		if err != nil {
			return nil, err
		}
		c.Certificates = []tls.Certificate{pair}
	}
	return c, nil
}

// Login is a SASL login. The zero value means none.
type Login struct {
	Mechanism       string `json:"mechanism,omitempty"`
	User            string `json:"user,omitempty"` // or the client ID for TokenURL, or the principal for Keytab
	Password        string `json:"password,omitempty"`
	DelegationToken bool   `json:"delegationToken,omitempty"` // User and Password are a token's ID and HMAC
	Token           string `json:"token,omitempty"`           // a given access token
	TokenURL        string `json:"tokenUrl,omitempty"`        // for the client credentials grant
	Scope           string `json:"scope,omitempty"`
	Keytab          []byte `json:"keytab,omitempty"`
	Service         string `json:"service,omitempty"` // of the brokers' Kerberos principals
	// Extensions go with each OAUTHBEARER token (KIP-342).
	Extensions   map[string]string `json:"extensions,omitempty"`
	SessionToken string            `json:"sessionToken,omitempty"` // of a temporary AWS access key
	// TokenCA has the authorities to trust for TokenURL, as in TLS.CA. Only a login file sets it.
	TokenCA string `json:"-"`
}

// extension is the syntax of RFC 7628, section 3.1, without white space around a value.
var extension = regexp.MustCompile(`^[A-Za-z]+=[!-~]([ -~]*[!-~])?$`)

// ParseExtensions takes pairs of the form KEY=VALUE. It returns nil for none.
func ParseExtensions(pairs []string) (map[string]string, error) {
	if len(pairs) == 0 {
		return nil, nil
	}
	all := map[string]string{}
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		all[key] = value
	}
	return all, Login{Mechanism: Bearer, Extensions: all}.Check()
}

// Check returns why a login has parts that its mechanism could not send, or nil.
func (l Login) Check() error {
	for key, value := range l.Extensions {
		if key == "auth" || !extension.MatchString(key+"="+value) { // either could replace the token
			return errors.New("a SASL extension is KEY=VALUE, with a key of letters other than auth and a printable value")
		}
	}
	switch {
	case len(l.Extensions) > 0 && l.Mechanism != Bearer:
		return errors.New("SASL extensions need OAUTHBEARER")
	case l.SessionToken != "" && l.Mechanism != AWS:
		return errors.New("a session token needs AWS_MSK_IAM")
	case l.Mechanism == AWS && (l.User == "" || l.Password == ""):
		return errors.New("AWS_MSK_IAM needs an access key's ID as the user, and its secret as the password")
	}
	return nil
}

// SASL returns the mechanism, or nil without a login. It contacts no server. environ, as from os.Environ,
// locates the Kerberos configuration.
func (l Login) SASL(environ []string) (sasl.Mechanism, error) {
	account := scram.Auth{User: l.User, Pass: l.Password, IsToken: l.DelegationToken}
	switch l.Mechanism {
	case "":
		return nil, nil
	case Plain:
		return plain.Auth{User: l.User, Pass: l.Password}.AsMechanism(), nil
	case Scram256:
		return account.AsSha256Mechanism(), nil
	case Scram512:
		return account.AsSha512Mechanism(), nil
	case Bearer:
		return l.Tokens().Mechanism(l.Extensions), nil
	case AWS: // the default user agent has the name of this host
		return aws.Auth{AccessKey: l.User, SecretKey: l.Password, SessionToken: l.SessionToken, UserAgent: "sluice"}.AsManagedStreamingIAMMechanism(), nil
	case Kerberos:
		if len(l.Keytab) == 0 { // the client would use the tickets of whoever runs this process
			return nil, errors.New("GSSAPI needs a keytab")
		}
		config, err := kerberos.LoadConfig(environ)
		if err != nil {
			return nil, err
		}
		return kerberos.NewClient(config, kerberos.Login{Principal: l.User, Keys: string(l.Keytab), Service: l.Service}, nil)
	}
	return nil, fmt.Errorf("the SASL mechanism %q is not supported", l.Mechanism)
}

// Tokens returns the access tokens of an OAUTHBEARER login.
func (l Login) Tokens() oauth.Source {
	if l.TokenURL == "" {
		return func(context.Context) (string, error) { return l.Token, nil }
	}
	secure, err := (&TLS{CA: l.TokenCA}).Config()
	if err != nil {
		return func(context.Context) (string, error) { return "", err }
	}
	return oauth.Grant{
		URL: l.TokenURL, ClientID: l.User, ClientSecret: l.Password, Scope: l.Scope,
		RefreshFactor: oauth.DefaultRefreshFactor, HTTP: oauth.NewHTTPClient(secure),
	}.Source()
}

// Authorize adds a given token or a password, if there is one, to an HTTP request.
func (l Login) Authorize(request *http.Request) error {
	switch {
	case l.Token != "":
		request.Header.Set("Authorization", "Bearer "+l.Token)
	case l.User != "":
		request.SetBasicAuth(l.User, l.Password)
	}
	return nil
}
