package schema

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schemas"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
)

const (
	defaultURL       = "http://localhost:8081"
	urlVariable      = "SLUICE_SCHEMA_REGISTRY_URL"
	passwordVariable = "SLUICE_SCHEMA_REGISTRY_PASSWORD"
	tokenVariable    = "SLUICE_SCHEMA_REGISTRY_TOKEN"
)

// Flags are the flags that say how to reach a registry.
type Flags struct{ given connect.Registry }

// Add defines the flags on a command.
func (f *Flags) Add(cmd *cobra.Command) {
	flags := pflag.NewFlagSet("registry", pflag.ContinueOnError)
	flags.SortFlags = false
	cmd.Flags().SortFlags = false
	flags.StringVar(&f.given.URL, "schema-registry", "", "the schema registry's `URL` (default $"+urlVariable+", else the context's, else "+defaultURL+")")
	flags.StringVar(&f.given.User, "schema-registry-user", "", "log in to the registry as `USER`")
	flags.StringVar(&f.given.PasswordFile, "schema-registry-password-file", "", "that user's password is the first line of `FILE` (default $"+passwordVariable+")")
	flags.StringVar(&f.given.TokenFile, "schema-registry-token-file", "", "log in to the registry with the bearer token in `FILE` (default $"+tokenVariable+")")
	flags.StringVar(&f.given.CA, "schema-registry-ca", "", "for the registry, trust the certificates in `FILE` (PEM) instead of the system's")
	flags.StringVar(&f.given.Cert, "schema-registry-cert", "", "client certificate `FILE` (PEM) for the registry")
	flags.StringVar(&f.given.Key, "schema-registry-key", "", "private key `FILE` (PEM) for --schema-registry-cert")
	flags.VisitAll(func(flag *pflag.Flag) { flag.Annotations = map[string][]string{connect.Annotation: {"true"}} })
	cmd.Flags().AddFlagSet(flags)
}

// target selects the registry from --schema-registry, a context that the user has named, the
// environment, the current context or the default, in this order. A context's login applies only to
// its own URL.
func (f *Flags) target(cluster *connect.Flags) (registry connect.Registry, source string, err error) {
	name := cmp.Or(cluster.Context, os.Getenv("SLUICE_CONTEXT"))
	saved, err := savedRegistry(name, cluster)
	if err != nil {
		return registry, "", err
	}
	switch environment := os.Getenv(urlVariable); {
	case f.given.URL != "":
		registry.URL, source = f.given.URL, "--schema-registry"
	case saved.URL != "" && (name != "" || environment == ""):
		registry.URL, source = saved.URL, "the context"
	case environment != "":
		registry.URL, source = environment, "$"+urlVariable
	default:
		registry.URL, source = defaultURL, connect.DefaultSource
	}
	if registry.URL == cmp.Or(saved.URL, defaultURL) {
		saved.URL = registry.URL
		registry = saved
	}
	if f.given.User != "" || f.given.TokenFile != "" {
		registry.User, registry.TokenFile = f.given.User, f.given.TokenFile
	}
	registry.PasswordFile = cmp.Or(f.given.PasswordFile, registry.PasswordFile)
	registry.CA = cmp.Or(f.given.CA, registry.CA)
	registry.Cert = cmp.Or(f.given.Cert, registry.Cert)
	registry.Key = cmp.Or(f.given.Key, registry.Key)
	return registry, source, nil
}

// namesCluster reports whether the user has chosen brokers, directly or by a context.
func namesCluster(cluster *connect.Flags) bool {
	contexts, _ := connect.ReadContexts() // the command's own connection reports a bad file
	return len(cluster.Bootstrap) > 0 || cluster.Context+contexts.Current+os.Getenv("SLUICE_BOOTSTRAP")+os.Getenv("SLUICE_CONTEXT") != ""
}

// savedRegistry returns the registry of the named context or, unless the user has chosen other
// brokers, of the current one.
func savedRegistry(name string, cluster *connect.Flags) (connect.Registry, error) {
	if name == "" && (len(cluster.Bootstrap) > 0 || os.Getenv("SLUICE_BOOTSTRAP") != "") {
		return connect.Registry{}, nil
	}
	contexts, err := connect.ReadContexts()
	if name = cmp.Or(name, contexts.Current); err != nil || name == "" {
		return connect.Registry{}, err
	}
	target, err := contexts.Target(name)
	return target.Registry, err
}

// securityOf returns the registry's settings in the form that has the readers of credential files.
func securityOf(registry connect.Registry, getenv func(string) string) (connect.Security, error) {
	s := connect.Security{
		TLS: true, CA: registry.CA, Cert: registry.Cert, Key: registry.Key,
		User: registry.User, PasswordFile: registry.PasswordFile, Password: getenv(passwordVariable),
		TokenFile: registry.TokenFile, Token: strings.TrimSpace(getenv(tokenVariable)),
	}
	switch {
	case (s.Cert == "") != (s.Key == ""):
		return s, exit.Usagef("give both --schema-registry-cert and --schema-registry-key")
	case s.CA+s.Cert != "" && !strings.HasPrefix(strings.ToLower(registry.URL), "https:"):
		return s, exit.Usagef("certificates for the schema registry need a URL with https")
	case s.User != "" && s.TokenFile != "":
		return s, exit.Usagef("give either --schema-registry-user or --schema-registry-token-file")
	case s.User != "" && s.PasswordFile+s.Password == "":
		return s, exit.Usagef("--schema-registry-user needs a password: give --schema-registry-password-file FILE, or set $%s", passwordVariable)
	case s.User != "":
		s.Mechanism = "PLAIN"
	case s.TokenFile+s.Token != "":
		s.Mechanism = "OAUTHBEARER"
	}
	return s, nil
}

// Registry is a client of the registry that the flags select.
type Registry struct {
	*schemas.Client
	place string // the URL without a password, and where it came from
}

// Open returns a client, and sends no request. Of the cluster's flags it uses the context and the
// timeout, but never the login: a registry is often another team's or another vendor's server.
func (f *Flags) Open(cluster *connect.Flags) (*Registry, error) {
	registry, source, err := f.target(cluster)
	if err != nil {
		return nil, err
	}
	var paired *connect.Flags
	if source == connect.DefaultSource && namesCluster(cluster) {
		paired = cluster
	}
	return open(registry, source, cluster.Timeout, os.Getenv, paired)
}

// openUnasked is Open for a command that can do without a registry, and returns nil if the settings are
// unusable. They may be meant for another cluster, whose IDs stand for other schemas, so it always compares.
func (f *Flags) openUnasked(cluster *connect.Flags) *Registry {
	registry, source, err := f.target(cluster)
	if err != nil {
		return nil
	}
	opened, _ := open(registry, source, cluster.Timeout, os.Getenv, cluster)
	return opened
}

// isConfigured reports whether a flag, the environment or the context names the registry.
func (f *Flags) isConfigured(cluster *connect.Flags) bool {
	_, source, _ := f.target(cluster) // Open reports an error
	return source != connect.DefaultSource
}

// OpenOther returns a client of a command's second registry. It takes nothing from the environment,
// whose secrets are meant for the first. source says what has named it.
func OpenOther(registry connect.Registry, source string, timeout time.Duration) (*Registry, error) {
	return open(registry, source, timeout, func(string) string { return "" }, nil)
}

// open returns a client. If paired is not nil, the registry must belong to that cluster.
func open(registry connect.Registry, source string, timeout time.Duration, getenv func(string) string, paired *connect.Flags) (*Registry, error) {
	security, err := securityOf(registry, getenv)
	if err != nil {
		return nil, err
	}
	tlsConfig, err := security.TLSConfig()
	if err != nil {
		return nil, err
	}
	if security.Mechanism == "PLAIN" && security.PasswordFile != "" { // read once, as it may be a pipe
		security.Password, err = connect.ReadPasswordFile(security.PasswordFile)
		if err != nil {
			return nil, err
		}
		security.PasswordFile = ""
	}
	sender := &http.Client{Timeout: timeout, Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: tlsConfig, MaxIdleConnsPerHost: schemas.MaxRequests}}
	options := schemas.Options{URL: registry.URL, HTTP: sender, Authorize: security.Authorize}
	client, err := schemas.New(options)
	if err == nil && paired != nil {
		options.Authorize = CheckPairing(client, paired, security.Authorize)
		client, err = schemas.New(options)
	}
	if err != nil {
		return nil, exit.Usagef("the schema registry from %s: %w", source, err)
	}
	address, _ := url.Parse(registry.URL) // New has checked it
	return &Registry{client, fmt.Sprintf("%s (from %s)", address.Redacted(), source)}, nil
}

// Explain gives an error of the client its advice and exit code, and makes its text safe for a
// terminal. nil stays nil.
func (r *Registry) Explain(err error) error {
	if err == nil {
		return nil
	}
	code, text := exit.Failed, err.Error()
	failure, isRequest := errors.AsType[*schemas.Error](err)
	unsent, isUnsent := errors.AsType[*url.Error](err)
	switch {
	case errors.Is(err, ErrOtherCluster):
		text = ErrOtherCluster.Error()
	case errors.As(err, new(*tls.CertificateVerificationError)):
		text = fmt.Sprintf("cannot trust the schema registry at %s: %v; --schema-registry-ca names its authority", r.place, unsent.Err)
	case isUnsent:
		code = exit.Unreachable
		text = fmt.Sprintf("cannot reach the schema registry at %s: %v\n`sluice serve --schema-registry HOST:PORT` runs one", r.place, unsent.Err)
	case !isRequest:
		code = exit.Code(err)
	case schemas.IsNotFound(err):
		code = exit.NotFound
	case failure.Status == http.StatusUnauthorized:
		text += "; log in with --schema-registry-user or --schema-registry-token-file"
	case failure.Code == schemas.CodeReferenced:
		text += "; another subject refers to it, and must be deleted first"
	case strings.Contains(text, schema.MissingImport):
		text += "; " + missingImportAdvice
	case failure.Code == 0:
		text += "; the registry's address is " + r.place
	}
	return exit.With(code, errors.New(output.CleanLines(text)))
}
