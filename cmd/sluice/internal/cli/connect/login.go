package connect

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/internal/kerberos"
	"sluice/internal/oauth"
	"sluice/internal/textfile"
)

const (
	mechanismPlain    = "PLAIN"
	mechanismScram256 = "SCRAM-SHA-256"
	mechanismScram512 = "SCRAM-SHA-512"
	mechanismBearer   = "OAUTHBEARER"
	mechanismKerberos = kerberos.Mechanism
)

// defaultMechanism returns the mechanism that the other settings imply, or "" for no login.
func (s Security) defaultMechanism() string {
	switch {
	case s.TokenFile != "" || s.TokenURL != "":
		return mechanismBearer
	case s.Keytab != "" || s.Service != "":
		return mechanismKerberos
	case s.DelegationToken:
		return mechanismScram256
	case s.User != "":
		return mechanismPlain
	}
	return ""
}

func (s Security) checkLogin() error {
	isScram := s.Mechanism == mechanismScram256 || s.Mechanism == mechanismScram512
	isBearer := s.Mechanism == mechanismBearer
	isKerberos := s.Mechanism == mechanismKerberos
	switch {
	case s.Mechanism == "":
		return nil
	case !isScram && !isBearer && !isKerberos && s.Mechanism != mechanismPlain:
		return exit.Usagef("--sasl-mechanism %s: want PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or GSSAPI", s.Mechanism)
	case s.DelegationToken && !isScram:
		return exit.Usagef("a delegation token needs SCRAM-SHA-256 or SCRAM-SHA-512, not %s", s.Mechanism)
	case !isBearer && s.TokenFile+s.TokenURL != "":
		return exit.Usagef("--sasl-token-file and --sasl-token-url need OAUTHBEARER, not %s", s.Mechanism)
	case !isKerberos && s.Keytab+s.Service != "":
		return exit.Usagef("--sasl-keytab and --sasl-service need GSSAPI, not %s", s.Mechanism)
	case isKerberos && s.PasswordFile != "":
		return exit.Usagef("GSSAPI takes no password: run kinit, or give --sasl-keytab FILE")
	case isKerberos:
		if s.Keytab != "" && s.User == "" {
			return exit.Usagef("a keytab needs its principal: give --sasl-user NAME@REALM")
		}
	case s.TokenFile != "" && s.TokenURL != "":
		return exit.Usagef("give either --sasl-token-file or --sasl-token-url")
	case isBearer && s.TokenURL == "":
		if s.TokenFile == "" && s.Token == "" {
			return exit.Usagef("OAUTHBEARER needs a token: give --sasl-token-file FILE or --sasl-token-url URL, or set $SLUICE_SASL_TOKEN")
		}
	case s.User == "":
		return exit.Usagef("%s needs a user: give --sasl-user", s.Mechanism)
	case s.passwordFromEnvironment && s.Password == "":
		return exit.Usagef("%s needs a password: give --sasl-password-file FILE, or set $SLUICE_SASL_PASSWORD", s.Mechanism)
	}
	return nil
}

// mechanism is nil without a login.
func (s Security) mechanism() (sasl.Mechanism, error) {
	switch s.Mechanism {
	case "":
		return nil, nil
	case mechanismBearer:
		source, err := s.tokenSource()
		return source.Mechanism(nil), err
	case mechanismKerberos:
		return s.kerberosClient()
	}
	password, err := s.password()
	account := scram.Auth{User: s.User, Pass: password, IsToken: s.DelegationToken}
	switch s.Mechanism {
	case mechanismPlain:
		return plain.Auth{User: s.User, Pass: password}.AsMechanism(), err
	case mechanismScram256:
		return account.AsSha256Mechanism(), err
	}
	return account.AsSha512Mechanism(), err
}

func (s Security) kerberosClient() (sasl.Mechanism, error) {
	config, err := kerberos.LoadConfig(os.Environ())
	if err != nil {
		return nil, err
	}
	return kerberos.NewClient(config, kerberos.Login{Principal: s.User, Keytab: s.Keytab, TicketCache: s.TicketCache, Service: s.Service}, nil)
}

// Authorize adds the login, if any, to a request for the admin port. That port has no Kerberos.
func (s Security) Authorize(request *http.Request) error {
	switch s.Mechanism {
	case "", mechanismKerberos:
		return nil
	case mechanismBearer:
		token, err := s.AccessToken(request.Context())
		request.Header.Set("Authorization", "Bearer "+token)
		return err
	}
	password, err := s.password()
	request.SetBasicAuth(s.User, password)
	return err
}

// AccessToken returns the token of an OAUTHBEARER login.
func (s Security) AccessToken(ctx context.Context) (string, error) {
	source, err := s.tokenSource()
	if err != nil {
		return "", err
	}
	return source(ctx)
}

func (s Security) tokenSource() (oauth.Source, error) {
	switch {
	case s.TokenFile != "":
		return oauth.File(s.TokenFile), nil
	case s.TokenURL == "":
		return func(context.Context) (string, error) { return s.Token, nil }, nil
	}
	secret, err := s.password()
	return oauth.Grant{
		URL: s.TokenURL, ClientID: s.User, ClientSecret: secret, Scope: s.Scope,
		RefreshFactor: oauth.DefaultRefreshFactor, HTTP: oauth.NewHTTPClient(nil),
	}.Source(), err
}

func (s Security) password() (string, error) {
	if s.PasswordFile == "" {
		return s.Password, nil
	}
	return ReadPasswordFile(s.PasswordFile)
}

// ReadPasswordFile is ReadPassword for a file.
func ReadPasswordFile(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", fmt.Errorf("cannot read the password: %w", err)
	}
	defer func() { _ = file.Close() }() // only read
	return ReadPassword(file, path)
}

// ReadPassword returns the first line of r, which must not be empty. Errors refer to r by name.
func ReadPassword(r io.Reader, name string) (string, error) {
	content, err := textfile.ReadAll(r, maxCredentialBytes)
	if err != nil {
		return "", fmt.Errorf("cannot read the password: %s: %w", name, err)
	}
	password, _, _ := strings.Cut(string(content), "\n")
	password = strings.TrimSuffix(password, "\r")
	if password == "" {
		return "", fmt.Errorf("the first line of %s is empty: it should be the password", name)
	}
	return password, nil
}
