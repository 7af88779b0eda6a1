package login

import (
	"cmp"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"sluice/addon/mirror/status"
	"sluice/internal/auth/credentials"
	"sluice/internal/auth/kerberos"
	"sluice/internal/properties"
	"sluice/internal/textfile"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
)

// maxFileBytes limits a file that a login file names.
const maxFileBytes = 1 << 20

func unusable(source definition.Source, why string) error {
	return status.Denied.Because("the login file %s.properties %s", source.LoginFile, why)
}

// resolve returns a source with the credentials of its login file. The error is a status.Condition.
func (l Logins) resolve(source definition.Source) (definition.Source, error) {
	if source.LoginFile == "" {
		return source, nil
	}
	f, err := l.read(source)
	if err != nil {
		return definition.Source{}, err
	}
	allowed := list(f.take("from"))
	resolved := definition.Source{Seeds: source.Seeds, TLS: f.tls(), Login: f.login(), Registry: source.Registry}
	// Any other registry gets only the login that the caller has given for it.
	if own := f.registry(); source.Registry != nil && source.Registry.URL == own.URL {
		resolved.Registry = own
	}
	switch {
	case slices.ContainsFunc(source.Seeds, func(seed string) bool { return !slices.Contains(allowed, seed) }):
		return definition.Source{}, unusable(source, "does not list each of the mirror's addresses under `from`")
	case len(f.unread) > 0: // a misspelt `tls` would send the password in plaintext
		return definition.Source{}, unusable(source, "has an unknown key")
	case f.invalid != "":
		return definition.Source{}, unusable(source, "has an invalid value or an unreadable file for "+f.invalid)
	}
	if err := resolved.Check(); err != nil {
		return definition.Source{}, unusable(source, "is invalid: "+err.Error())
	}
	return resolved, nil
}

func (l Logins) read(source definition.Source) (*file, error) {
	switch {
	case mirror.CheckName(source.LoginFile) != nil: // a path would lead out of the directory
		return nil, unusable(source, "has an invalid name")
	case l.Dir == "":
		return nil, unusable(source, "needs sluice.mirror.login.dir on every broker")
	}
	values, err := properties.ReadFile(filepath.Join(l.Dir, source.LoginFile+".properties"))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, unusable(source, "is missing in the sluice.mirror.login.dir of a broker")
	case err != nil:
		return nil, unusable(source, "cannot be read on a broker")
	}
	return &file{dir: l.Dir, unread: values}, nil
}

// file is a login file while it is being read.
type file struct {
	dir     string
	unread  map[string]string
	invalid string // the first key whose value is unusable, or ""
}

func (f *file) take(key string) string {
	value := strings.TrimSpace(f.unread[key])
	delete(f.unread, key)
	return value
}

func (f *file) require(key string, valid bool) {
	if !valid {
		f.invalid = cmp.Or(f.invalid, key)
	}
}

func (f *file) flag(key string) bool {
	value := f.take(key)
	f.require(key, value == "" || value == "true" || value == "false")
	return value == "true"
}

func (f *file) path(key string) string {
	path := f.take(key)
	if path == "" || filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(f.dir, path)
}

// content returns the text of the file that a key names.
func (f *file) content(key string) string {
	path := f.path(key)
	if path == "" {
		return ""
	}
	text, err := textfile.ReadFile(path, maxFileBytes)
	f.require(key, err == nil && len(text) > 0)
	return string(text)
}

// secret returns a key's value, or the first line of the file that KEY-file names.
func (f *file) secret(key string) string {
	line, _, _ := strings.Cut(f.content(key+"-file"), "\n")
	return cmp.Or(f.take(key), strings.TrimSuffix(line, "\r"))
}

func list(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ' ' })
}

func (f *file) tls() *credentials.TLS {
	t := credentials.TLS{CA: f.content("tls-ca"), Cert: f.content("tls-cert"), Key: f.content("tls-key"), ServerName: f.take("tls-server-name")}
	wanted := f.flag("tls")
	if !wanted && t == (credentials.TLS{}) {
		return nil
	}
	return &t
}

func (f *file) login() credentials.Login {
	l := credentials.Login{
		Mechanism: f.take("sasl-mechanism"), User: f.take("sasl-user"), Password: f.secret("sasl-password"),
		Token: f.secret("sasl-token"), TokenURL: f.take("sasl-token-url"), Scope: f.take("sasl-scope"),
		SessionToken: f.secret("sasl-session-token"), Service: f.take("sasl-service"), TokenCA: f.content("sasl-token-ca"),
	}
	var err error
	l.Extensions, err = credentials.ParseExtensions(list(f.take("sasl-extensions")))
	f.require("sasl-extensions", err == nil)
	if keytab := f.path("sasl-keytab"); keytab != "" {
		l.Keytab, err = kerberos.ReadKeytab(keytab)
		f.require("sasl-keytab", err == nil)
	}
	// A default could send a client secret or an access key to the brokers as a PLAIN password.
	f.require("sasl-mechanism", slices.Contains(credentials.Mechanisms(), l.Mechanism) || l.Mechanism+l.User+l.Token == "")
	return l
}

func (f *file) registry() *definition.Registry {
	return &definition.Registry{
		URL: f.take("schema-registry"),
		TLS: &credentials.TLS{CA: f.content("schema-registry-ca"), Cert: f.content("schema-registry-cert"), Key: f.content("schema-registry-key")},
		Login: credentials.Login{
			User: f.take("schema-registry-user"), Password: f.secret("schema-registry-password"), Token: f.secret("schema-registry-token"),
		},
	}
}
