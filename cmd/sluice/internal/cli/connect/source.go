package connect

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/internal/auth/credentials"
	"sluice/protocol/ext/mirror/definition"
)

// asSource turns the names of the connection's flags and variables into those of the source's.
var asSource = strings.NewReplacer("--tls", "--from-tls", "--sasl", "--from-sasl", "SLUICE_", "SLUICE_FROM_")

// SourceFlags name the source of a mirror. They share no variable with Flags, so that the destination's
// password never goes to the source.
type SourceFlags struct {
	From       string
	Schemas    bool
	loginFile  string
	extensions []string
	security   Flags
	registry   Registry
}

// Add defines the flags on a command.
func (f *SourceFlags) Add(cmd *cobra.Command) {
	own := pflag.NewFlagSet("source", pflag.ContinueOnError)
	own.SortFlags = false
	own.StringVar(&f.loginFile, "login", "", "take the TLS and SASL settings from `NAME`.properties in each broker's sluice.mirror.login.dir, so that no secret is stored")
	f.security.addSecurity(own)
	own.Lookup("sasl-mechanism").Usage = "SASL `MECHANISM`: " + strings.Join(credentials.Mechanisms(), ", ") + " (default PLAIN with --sasl-user)"
	own.StringArrayVar(&f.extensions, "sasl-extension", nil, "with OAUTHBEARER, send `KEY=VALUE` with each token (repeatable)")
	own.Lookup("sasl-keytab").Usage = "log in by GSSAPI with the keys of --sasl-user in `FILE`"
	own.StringVar(&f.registry.URL, "schema-registry", "", "the `URL` of the source's schema registry; implies --schemas")
	own.StringVar(&f.registry.User, "schema-registry-user", "", "log in to that registry as `USER`")
	own.StringVar(&f.registry.PasswordFile, "schema-registry-password-file", "", "that user's password is the first line of `FILE` (default $SLUICE_SCHEMA_REGISTRY_PASSWORD)")
	own.StringVar(&f.registry.TokenFile, "schema-registry-token-file", "", "log in to that registry with the bearer token in `FILE`")
	own.StringVar(&f.registry.CA, "schema-registry-ca", "", "for that registry, trust the certificates in `FILE` (PEM) instead of the system's")
	own.StringVar(&f.registry.Cert, "schema-registry-cert", "", "client certificate `FILE` (PEM) for that registry")
	own.StringVar(&f.registry.Key, "schema-registry-key", "", "private key `FILE` (PEM) for that certificate")

	cmd.Flags().SortFlags = false
	cmd.Flags().BoolVar(&f.Schemas, "schemas", false, "also copy the schemas of the source's registry, with their IDs")
	cmd.Flags().StringVar(&f.From, "from", "", "the source: comma-separated `HOST:PORT` list, or the name of a context")
	own.VisitAll(func(flag *pflag.Flag) {
		flag.Name = "from-" + flag.Name
		flag.Usage = asSource.Replace(flag.Usage)
		cmd.Flags().AddFlag(flag)
	})
}

func sourceVariable(name string) string { return os.Getenv(asSource.Replace(name)) }

// Source reads the files that the flags or the context name.
func (f *SourceFlags) Source() (source definition.Source, _ error) {
	t, err := f.target()
	if err != nil {
		return source, err
	}
	if f.loginFile != "" { // the file replaces a context's login, and Check refuses flags beside it
		t.Security, t.Registry = Security{}, Registry{URL: t.Registry.URL}
	}
	f.security.overrideSecurity(&t.Security, sourceVariable)
	if t.Security.Mechanism == credentials.Kerberos && t.Security.Keytab == "" {
		return source, exit.Usagef("the brokers cannot use your tickets: give --from-sasl-keytab FILE")
	}
	checked := t.Security
	if checked.Mechanism == credentials.AWS { // only a mirror has it; like PLAIN, it needs a user and a password
		checked.Mechanism = credentials.Plain
	}
	if err := checked.check(); err != nil {
		return source, exit.Usagef("%s", asSource.Replace(err.Error()))
	}
	extensions, err := credentials.ParseExtensions(f.extensions)
	if err != nil {
		return source, exit.Usagef("--from-sasl-extension: %w", err)
	}
	source.Seeds, source.LoginFile = t.Seeds, f.loginFile
	source.TLS, source.Login, err = t.Security.read()
	source.Login.Extensions = extensions
	if err == nil && (f.Schemas || f.registry != Registry{}) {
		source.Registry, err = f.sourceRegistry(t.Registry)
	}
	return source, err
}

// target takes a text without a port for a context.
func (f *SourceFlags) target() (Target, error) {
	if f.From == "" {
		return Target{}, exit.Usagef("name the source: --from HOST:PORT, or --from CONTEXT")
	}
	if strings.Contains(f.From, ":") {
		t := Target{Seeds: splitAddresses(f.From)}
		if err := checkAddresses(t.Seeds); err != nil {
			return t, exit.Usagef("--from: %w", err)
		}
		return t, nil
	}
	contexts, err := ReadContexts()
	var t Target
	if err == nil {
		t, err = contexts.Target(f.From)
	}
	if err != nil {
		return t, exit.With(exit.NotFound, fmt.Errorf("--from %s is neither HOST:PORT nor a usable context: %w", f.From, err))
	}
	return t, nil
}

// sourceRegistry uses a context's login only for that context's URL.
func (f *SourceFlags) sourceRegistry(saved Registry) (*definition.Registry, error) {
	given := f.registry
	if given.URL != "" && given.URL != saved.URL {
		saved = Registry{}
	}
	address := cmp.Or(given.URL, saved.URL)
	s := Security{
		CA: cmp.Or(given.CA, saved.CA), Cert: cmp.Or(given.Cert, saved.Cert), Key: cmp.Or(given.Key, saved.Key),
		User: cmp.Or(given.User, saved.User), TokenFile: cmp.Or(given.TokenFile, saved.TokenFile),
		PasswordFile: cmp.Or(given.PasswordFile, saved.PasswordFile), Password: sourceVariable("SLUICE_SCHEMA_REGISTRY_PASSWORD"),
	}
	s.TLS = s.CA+s.Cert+s.Key != ""
	s.Mechanism = s.defaultMechanism()
	switch {
	case address == "":
		return nil, exit.Usagef("name the source's registry: --from-schema-registry URL")
	case s.TLS && !strings.HasPrefix(strings.ToLower(address), "https:"):
		return nil, exit.Usagef("certificates for the schema registry need a URL with https")
	case s.Mechanism == credentials.Plain && s.PasswordFile+s.Password == "":
		return nil, exit.Usagef("the registry's user needs a password: give --from-schema-registry-password-file FILE")
	}
	secured, login, err := s.read()
	return &definition.Registry{URL: address, TLS: secured, Login: login}, err
}

func (s Security) read() (*credentials.TLS, credentials.Login, error) {
	secured, unreadTLS := s.readTLS()
	login, unreadLogin := s.readLogin()
	return secured, login, errors.Join(unreadTLS, unreadLogin)
}
