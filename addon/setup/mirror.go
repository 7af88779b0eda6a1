package setup

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"sluice/addon/mirror/mirrors"
	"sluice/internal/auth/credentials"
	"sluice/internal/auth/kerberos"
	"sluice/internal/textfile"
	"sluice/internal/units"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
)

// Mirror declares a mirror.
type Mirror struct {
	Place    `yaml:"-"`
	Name     string `yaml:"name" required:"true" doc:"The mirror's name."`
	From     List   `yaml:"from,flow" required:"true" doc:"The HOST:PORT of some brokers of the source."`
	Topics   List   `yaml:"topics,flow" required:"true" doc:"Regular expressions for the whole names of the topics to copy."`
	Exclude  List   `yaml:"exclude,omitempty,flow" doc:"Regular expressions for the topics to leave out."`
	Start    string `yaml:"start,omitempty" doc:"The time of the first records, such as 2h for two hours before the mirror is created."`
	Throttle string `yaml:"throttle,omitempty" doc:"The bytes to copy per second, such as 50MB."`
	ACLs     bool   `yaml:"acls,omitempty" doc:"Also copy the ACLs of topics, groups and transactional IDs."`

	ExcludeGroups List `yaml:"exclude-groups,omitempty,flow" doc:"Regular expressions for the groups to leave alone, such as those that have moved here. Without the key, a mirror keeps those that it has."`

	FollowPurges string `yaml:"follow-purges,omitempty" enum:"consumed,all,none" doc:"The topics whose copies delete what the source purges. Without the key, a mirror keeps its choice, which is consumed at first."`

	Login string `yaml:"login,omitempty" doc:"The name of a login file in each broker's sluice.mirror.login.dir, instead of the tls and sasl fields."`

	TLS           bool   `yaml:"tls,omitempty" doc:"Connect with TLS. The other tls fields imply it."`
	TLSCA         string `yaml:"tls-ca,omitempty" path:"true" doc:"The PEM file of the certificates to trust, instead of the system's."`
	TLSCert       string `yaml:"tls-cert,omitempty" path:"true" doc:"The PEM file of the client certificate."`
	TLSKey        string `yaml:"tls-key,omitempty" path:"true" doc:"The PEM file of its private key."`
	TLSServerName string `yaml:"tls-server-name,omitempty" doc:"The name that the brokers' certificates have, instead of their hosts'."`
	TLSInsecure   bool   `yaml:"tls-insecure,omitempty" doc:"Skip the verification of certificates."`

	Mechanism       string `yaml:"sasl-mechanism,omitempty" enum:"PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER,GSSAPI,AWS_MSK_IAM" doc:"The SASL mechanism; by default PLAIN with sasl-user."`
	User            string `yaml:"sasl-user,omitempty" doc:"The user, OAuth client ID or Kerberos principal."`
	PasswordEnv     string `yaml:"password-env,omitempty" doc:"The environment variable that holds the password, client secret or access token."`
	PasswordFile    string `yaml:"password-file,omitempty" path:"true" doc:"The file whose first line holds it."`
	DelegationToken bool   `yaml:"sasl-delegation-token,omitempty" doc:"The user and the password are a delegation token's ID and HMAC."`
	TokenURL        string `yaml:"sasl-token-url,omitempty" doc:"With OAUTHBEARER, where to get access tokens."`
	Scope           string `yaml:"sasl-scope,omitempty" doc:"The scope to request there."`
	Extensions      List   `yaml:"sasl-extension,omitempty,flow" doc:"With OAUTHBEARER, the KEY=VALUE pairs to send with each token."`
	Keytab          string `yaml:"sasl-keytab,omitempty" path:"true" doc:"With GSSAPI, the keytab file."`
	Service         string `yaml:"sasl-service,omitempty" doc:"With GSSAPI, the brokers' service name; by default kafka."`

	Registry            string `yaml:"schema-registry,omitempty" doc:"The URL of the source's schema registry, to copy its schemas with their IDs."`
	RegistryUser        string `yaml:"schema-registry-user,omitempty" doc:"The user there."`
	RegistryPasswordEnv string `yaml:"schema-registry-password-env,omitempty" doc:"The environment variable that holds that user's password or, without a user, a bearer token."`
	RegistryCA          string `yaml:"schema-registry-ca,omitempty" path:"true" doc:"The PEM file of the certificates to trust for the registry."`
}

func (c *checker) mirror(m *Mirror) {
	c.unique(m.Place, "mirror", m.Name)
	_, invalid := m.Spec(time.Time{})
	_, badExtensions := credentials.ParseExtensions(m.Extensions)
	if err := cmp.Or(mirror.CheckName(m.Name), invalid, badExtensions, definition.Source{Seeds: m.From, LoginFile: m.Login}.Check()); err != nil {
		c.problems.add(m.Place, "%v", err)
	}
	mechanism, hasSecret := m.mechanism(), m.PasswordEnv+m.PasswordFile != ""
	c.forbid(m.Place, (m.TLSCert == "") != (m.TLSKey == ""), "tls-cert and tls-key go together")
	c.forbid(m.Place, m.PasswordEnv != "" && m.PasswordFile != "", "password-env and password-file exclude each other")
	c.forbid(m.Place, hasSecret != (mechanism != "" && mechanism != credentials.Kerberos), "password-env or password-file goes with every SASL mechanism but GSSAPI")
	c.forbid(m.Place, m.User == "" && mechanism != "" && (mechanism != credentials.Bearer || m.TokenURL != ""), "the login needs a sasl-user")
	c.forbid(m.Place, (m.Keytab != "") != (mechanism == credentials.Kerberos), "sasl-keytab and GSSAPI go together")
	c.forbid(m.Place, m.TokenURL != "" && mechanism != credentials.Bearer, "sasl-token-url needs OAUTHBEARER")
	c.forbid(m.Place, len(m.Extensions) > 0 && mechanism != credentials.Bearer, "sasl-extension needs OAUTHBEARER")
	c.forbid(m.Place, m.Login != "" && mechanism != "", "login excludes the sasl fields")
	c.forbid(m.Place, m.Registry == "" && m.RegistryUser+m.RegistryPasswordEnv+m.RegistryCA != "", "the registry's login needs schema-registry")
	c.forbid(m.Place, m.RegistryUser != "" && m.RegistryPasswordEnv == "", "schema-registry-user needs schema-registry-password-env")
}

// HasLogin reports whether the entry has settings for its source that a cluster does not reveal.
func (m *Mirror) HasLogin() bool {
	return m.mechanism()+m.Login+m.TLSCA+m.TLSCert+m.TLSServerName+m.RegistryPasswordEnv+m.RegistryCA != "" || m.TLS || m.TLSInsecure
}

func (m *Mirror) mechanism() string {
	if m.Mechanism == "" && m.User != "" {
		return credentials.Plain
	}
	return m.Mechanism
}

// Spec returns what the mirror copies if it is created now.
func (m *Mirror) Spec(now time.Time) (mirror.Spec, error) {
	startMs, badStart := mirrors.ParseStart(m.Start, now)
	limit, badLimit := units.ParseSize(cmp.Or(m.Throttle, "0"))
	spec := mirror.Spec{
		Topics: m.Topics, Exclude: m.Exclude, ExcludeGroups: m.ExcludeGroups, StartMs: startMs,
		BytesPerSecond: limit, ACLs: m.ACLs, FollowPurges: mirror.Purges(m.FollowPurges),
	}
	return spec, cmp.Or(badStart, badLimit, spec.Check())
}

// Source reads the files and the variables that the entry names. Like User.Password, it is called only when
// they are needed.
func (m *Mirror) Source(environ []string) (definition.Source, error) {
	var failures []error
	file := func(path string) string {
		if path == "" {
			return ""
		}
		text, err := textfile.ReadFile(m.Resolve(path), maxFileBytes)
		if err == nil && len(text) == 0 {
			err = fmt.Errorf("%s is empty", path)
		}
		failures = append(failures, err)
		return string(text)
	}
	secret := func(variable, path string) string {
		if variable+path == "" {
			return ""
		}
		text, err := (&User{Place: m.Place, Name: "mirror " + m.Name, PasswordEnv: variable, PasswordFile: path}).Password(environ)
		failures = append(failures, err)
		return text
	}
	source := definition.Source{Seeds: m.From, LoginFile: m.Login, Login: credentials.Login{
		Mechanism: m.mechanism(), User: m.User, DelegationToken: m.DelegationToken, TokenURL: m.TokenURL, Scope: m.Scope, Service: m.Service,
	}}
	source.Login.Extensions, _ = credentials.ParseExtensions(m.Extensions) // Check reports the error
	setSecret(&source.Login, secret(m.PasswordEnv, m.PasswordFile), m.Mechanism == credentials.Bearer && m.TokenURL == "")
	if m.Keytab != "" {
		keys, err := kerberos.ReadKeytab(m.Resolve(m.Keytab))
		source.Login.Keytab = keys
		failures = append(failures, err)
	}
	secured := credentials.TLS{CA: file(m.TLSCA), Cert: file(m.TLSCert), Key: file(m.TLSKey), ServerName: m.TLSServerName, Insecure: m.TLSInsecure}
	if m.TLS || secured != (credentials.TLS{}) {
		source.TLS = &secured
	}
	if m.Registry != "" {
		source.Registry = &definition.Registry{URL: m.Registry, TLS: &credentials.TLS{CA: file(m.RegistryCA)}, Login: credentials.Login{User: m.RegistryUser}}
		setSecret(&source.Registry.Login, secret(m.RegistryPasswordEnv, ""), m.RegistryUser == "")
	}
	return source, cmp.Or(errors.Join(failures...), source.Check())
}

func setSecret(login *credentials.Login, secret string, isToken bool) {
	if isToken {
		login.Token = strings.TrimSpace(secret)
	} else {
		login.Password = secret
	}
}
