package connect

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/sasl"

	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/internal/auth/credentials"
	"sluice/internal/auth/kerberos"
	"sluice/internal/auth/oauth"
	"sluice/internal/textfile"
)

// defaultMechanism returns the mechanism that the other settings imply, or "" for no login.
func (s Security) defaultMechanism() string {
	switch {
	case s.TokenFile != "" || s.TokenURL != "":
		return credentials.Bearer
	case s.Keytab != "" || s.Service != "":
		return credentials.Kerberos
	case s.DelegationToken:
		return credentials.Scram256
	case s.User != "":
		return credentials.Plain
	}
	return ""
}

func (s Security) checkLogin() error {
	isScram := s.Mechanism == credentials.Scram256 || s.Mechanism == credentials.Scram512
	isBearer := s.Mechanism == credentials.Bearer
	isKerberos := s.Mechanism == credentials.Kerberos
	switch {
	case s.Mechanism == "":
		return nil
	case !isScram && !isBearer && !isKerberos && s.Mechanism != credentials.Plain:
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
	switch s.Mechanism { // these read their files again at each login
	case credentials.Bearer:
		source, err := s.tokenSource()
		return source.Mechanism(nil), err
	case credentials.Kerberos:
		return s.kerberosClient()
	}
	login, err := s.readLogin()
	if err != nil {
		return nil, err
	}
	return login.SASL(nil)
}

// readLogin returns the login with the contents of its files, and only the secrets that its mechanism uses.
func (s Security) readLogin() (l credentials.Login, err error) {
	l = credentials.Login{Mechanism: s.Mechanism, User: s.User, DelegationToken: s.DelegationToken, TokenURL: s.TokenURL, Scope: s.Scope, Service: s.Service}
	switch {
	case s.Mechanism == "":
	case s.Mechanism == credentials.Kerberos:
		l.Keytab, err = kerberos.ReadKeytab(s.Keytab)
	case s.Mechanism == credentials.Bearer && s.TokenURL == "":
		l.Token, err = s.AccessToken(context.Background()) // it reads at most a file
	default:
		l.Password, err = s.password()
	}
	return l, err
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
	case "", credentials.Kerberos:
		return nil
	case credentials.Bearer:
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
	if s.TokenFile != "" {
		return oauth.File(s.TokenFile), nil
	}
	if s.TokenURL == "" {
		return credentials.Login{Token: s.Token}.Tokens(), nil
	}
	login, err := s.readLogin()
	return login.Tokens(), err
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
