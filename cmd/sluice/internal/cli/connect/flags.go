// Package connect builds a client from flags, the environment and the contexts file, and explains
// connection failures. A context's credentials apply only to its own address unless the user names
// the context. A Client is safe for concurrent use.
package connect

import (
	"cmp"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/internal/auth/credentials"
)

// DefaultAddress is the bootstrap server if the user names none.
const DefaultAddress = "localhost:9092"

// DefaultSource is Target.Source when the user has named no cluster.
const DefaultSource = "the default"

const environmentSource = "$SLUICE_BOOTSTRAP"

// LoginVariable has the NAME:PASSWORD for the brokers of $SLUICE_BOOTSTRAP. `sluice run --user` sets it.
const LoginVariable = "SLUICE_BOOTSTRAP_LOGIN"

// Annotation marks the flags of this package, so that help texts can show them apart.
const Annotation = "sluice_connection"

// Flags are the connection flags of every client command.
type Flags struct {
	Bootstrap []string
	Context   string
	// Timeout limits the wait for the first connection, and for each response.
	Timeout time.Duration

	TLS         bool
	TLSCA       string
	TLSCert     string
	TLSKey      string
	TLSName     string
	TLSInsecure bool

	SASLMechanism       string
	SASLUser            string
	SASLPasswordFile    string
	SASLTokenFile       string
	SASLTokenURL        string
	SASLScope           string
	SASLDelegationToken bool
	SASLKeytab          string
	SASLService         string
}

// Add defines the flags on a command.
func (f *Flags) Add(cmd *cobra.Command) {
	flags := pflag.NewFlagSet("connection", pflag.ContinueOnError)
	flags.SortFlags = false
	cmd.Flags().SortFlags = false // help lists them in the order in which they are defined
	flags.StringSliceVarP(&f.Bootstrap, "bootstrap-server", "b", nil, "comma-separated `HOST:PORT` list of brokers (default that of --context, else $SLUICE_BOOTSTRAP, else the current context's, else "+DefaultAddress+")")
	flags.StringVar(&f.Context, "context", "", "use the context `NAME` from the contexts file (default $SLUICE_CONTEXT; see \"sluice context --help\")")
	f.Timeout = defaultTimeout
	flags.Var((*timeout)(&f.Timeout), "timeout", "fail if no broker responds within `TIME`")
	f.addSecurity(flags)
	flags.VisitAll(func(flag *pflag.Flag) { flag.Annotations = map[string][]string{Annotation: {"true"}} })
	cmd.Flags().AddFlagSet(flags)
}

func (f *Flags) addSecurity(flags *pflag.FlagSet) {
	flags.BoolVar(&f.TLS, "tls", false, "connect with TLS; the other --tls flags imply it")
	flags.StringVar(&f.TLSCA, "tls-ca", "", "trust the certificates in `FILE` (PEM) instead of the system's")
	flags.StringVar(&f.TLSCert, "tls-cert", "", "client certificate `FILE` (PEM)")
	flags.StringVar(&f.TLSKey, "tls-key", "", "private key `FILE` (PEM) for --tls-cert")
	flags.StringVar(&f.TLSName, "tls-server-name", "", "expect a certificate for `NAME` instead of the host's name")
	flags.BoolVar(&f.TLSInsecure, "tls-insecure", false, "skip certificate verification; allows man-in-the-middle attacks")
	flags.StringVar(&f.SASLMechanism, "sasl-mechanism", "", "SASL `MECHANISM`: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or GSSAPI (default PLAIN with --sasl-user)")
	flags.StringVar(&f.SASLUser, "sasl-user", "", "log in as `USER`")
	flags.StringVar(&f.SASLPasswordFile, "sasl-password-file", "", "the password is the first line of `FILE` (default $SLUICE_SASL_PASSWORD)")
	flags.StringVar(&f.SASLTokenFile, "sasl-token-file", "", "log in by OAUTHBEARER with the access token in `FILE` (default $SLUICE_SASL_TOKEN)")
	flags.StringVar(&f.SASLTokenURL, "sasl-token-url", "", "get access tokens from `URL`; the user and password are the client id and secret")
	flags.StringVar(&f.SASLScope, "sasl-scope", "", "the `SCOPE` to request from --sasl-token-url")
	flags.BoolVar(&f.SASLDelegationToken, "sasl-delegation-token", false, "the user and password are a delegation token's id and HMAC")
	flags.StringVar(&f.SASLKeytab, "sasl-keytab", "", "log in by GSSAPI with the keys of --sasl-user in `FILE` (default: the ticket from kinit)")
	flags.StringVar(&f.SASLService, "sasl-service", "", "the brokers' Kerberos service `NAME` (default kafka)")
}

// Target is a cluster and how to connect to it.
type Target struct {
	Seeds    []string
	Security Security
	// Source tells the user where the address came from.
	Source string
	// Registry is set only by a context.
	Registry Registry
}

// Registry is a schema registry and how to connect to it. It shares no setting with the brokers.
type Registry struct {
	URL                           string
	User, PasswordFile, TokenFile string
	CA, Cert, Key                 string // files
}

// Security holds the TLS and SASL settings. The zero value is plaintext without a login.
type Security struct {
	TLS                     bool
	CA, Cert, Key           string // files
	ServerName              string
	Insecure                bool
	Mechanism, User         string
	PasswordFile, Password  string
	TokenFile, Token        string // OAUTHBEARER with a given access token
	TokenURL, Scope         string // OAUTHBEARER with the client credentials grant
	Keytab, TicketCache     string // GSSAPI; without a keytab, the cache or else the default one
	Service                 string // GSSAPI
	DelegationToken         bool
	passwordFromEnvironment bool
}

// Target selects the cluster from -b, --context, $SLUICE_BOOTSTRAP, the current context or the
// default, in this order. A context's settings apply only to its own address, or if the user names
// it, so that a password never goes to the wrong broker.
func (f *Flags) Target() (Target, error) {
	t := Target{Seeds: []string{DefaultAddress}, Source: DefaultSource}
	name := cmp.Or(f.Context, os.Getenv("SLUICE_CONTEXT"))
	environment := splitAddresses(os.Getenv("SLUICE_BOOTSTRAP"))
	if name != "" || len(f.Bootstrap) == 0 && len(environment) == 0 {
		contexts, err := ReadContexts()
		if err != nil {
			return t, err
		}
		name = cmp.Or(name, contexts.Current)
		if name != "" {
			t, err = contexts.Target(name)
			if err != nil {
				return t, err
			}
		}
	} else if len(environment) > 0 {
		t.Seeds = environment
		t.Source = environmentSource
	}
	if len(f.Bootstrap) > 0 {
		t.Seeds = splitAddresses(strings.Join(f.Bootstrap, ","))
		if len(t.Seeds) == 0 {
			return t, exit.Usagef("--bootstrap-server is empty: want HOST:PORT")
		}
		t.Source = "--bootstrap-server"
	}
	if err := checkAddresses(t.Seeds); err != nil {
		return t, exit.Usagef("%s: %w", t.Source, err)
	}
	f.overrideSecurity(&t.Security, os.Getenv)
	// Like a context's login, this one must reach no other address, and gives way to the flags.
	if login := os.Getenv(LoginVariable); login != "" && t.Source == environmentSource && t.Security.Mechanism == "" {
		t.Security.Mechanism = credentials.Plain
		t.Security.User, t.Security.Password, _ = strings.Cut(login, ":")
	}
	return t, t.Security.check()
}

// Security returns the settings that the flags alone give, without any context.
func (f *Flags) Security() (Security, error) {
	var s Security
	f.overrideSecurity(&s, os.Getenv)
	return s, s.check()
}

func (f *Flags) overrideSecurity(s *Security, getenv func(string) string) {
	s.CA = cmp.Or(f.TLSCA, s.CA)
	s.Cert = cmp.Or(f.TLSCert, s.Cert)
	s.Key = cmp.Or(f.TLSKey, s.Key)
	s.ServerName = cmp.Or(f.TLSName, s.ServerName)
	s.Insecure = f.TLSInsecure || s.Insecure
	s.TLS = f.TLS || s.TLS || s.CA != "" || s.Cert != "" || s.ServerName != "" || s.Insecure
	s.Mechanism = strings.ToUpper(cmp.Or(f.SASLMechanism, s.Mechanism))
	s.User = cmp.Or(f.SASLUser, s.User)
	if f.SASLTokenFile != "" || f.SASLTokenURL != "" {
		s.TokenFile = f.SASLTokenFile
		s.TokenURL = f.SASLTokenURL
	}
	s.Scope = cmp.Or(f.SASLScope, s.Scope)
	s.DelegationToken = f.SASLDelegationToken || s.DelegationToken
	s.Keytab = cmp.Or(f.SASLKeytab, s.Keytab)
	s.Service = cmp.Or(f.SASLService, s.Service)
	s.Mechanism = cmp.Or(s.Mechanism, s.defaultMechanism())
	if s.Mechanism == credentials.Bearer {
		s.Token = strings.TrimSpace(getenv("SLUICE_SASL_TOKEN"))
	}
	s.PasswordFile = cmp.Or(f.SASLPasswordFile, s.PasswordFile)
	if s.Mechanism != "" && s.PasswordFile == "" {
		s.Password = getenv("SLUICE_SASL_PASSWORD")
		s.passwordFromEnvironment = true
	}
}

func splitAddresses(list string) []string {
	var addresses []string
	for address := range strings.SplitSeq(list, ",") {
		address = strings.TrimSpace(address)
		if address != "" {
			addresses = append(addresses, address)
		}
	}
	return addresses
}
