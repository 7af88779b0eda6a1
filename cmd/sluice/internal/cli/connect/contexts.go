package connect

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/internal/properties"
)

// Contexts are the user's named connections. The file has the properties format, NAME.KEY=VALUE,
// like a broker's configuration.
type Contexts struct {
	// Path is the file's location, whether or not it exists.
	Path string
	// Current is the context that is used when nothing names a cluster; empty for none.
	Current string

	properties map[string]string
}

// contextKeys are a context's settings, named like the flags.
var contextKeys = map[string]func(t *Target, value string) error{
	"bootstrap-server":      func(t *Target, v string) error { t.Seeds = splitAddresses(v); return checkAddresses(t.Seeds) },
	"tls":                   func(t *Target, v string) error { return parseBool(&t.Security.TLS, v) },
	"tls-ca":                func(t *Target, v string) error { t.Security.CA = v; return nil },
	"tls-cert":              func(t *Target, v string) error { t.Security.Cert = v; return nil },
	"tls-key":               func(t *Target, v string) error { t.Security.Key = v; return nil },
	"tls-server-name":       func(t *Target, v string) error { t.Security.ServerName = v; return nil },
	"tls-insecure":          func(t *Target, v string) error { return parseBool(&t.Security.Insecure, v) },
	"sasl-mechanism":        func(t *Target, v string) error { t.Security.Mechanism = v; return nil },
	"sasl-token-file":       func(t *Target, v string) error { t.Security.TokenFile = v; return nil },
	"sasl-token-url":        func(t *Target, v string) error { t.Security.TokenURL = v; return nil },
	"sasl-scope":            func(t *Target, v string) error { t.Security.Scope = v; return nil },
	"sasl-delegation-token": func(t *Target, v string) error { return parseBool(&t.Security.DelegationToken, v) },
	"sasl-keytab":           func(t *Target, v string) error { t.Security.Keytab = v; return nil },
	"sasl-service":          func(t *Target, v string) error { t.Security.Service = v; return nil },
	"sasl-user":             func(t *Target, v string) error { t.Security.User = v; return nil },
	"sasl-password-file":    func(t *Target, v string) error { t.Security.PasswordFile = v; return nil },

	"schema-registry":               func(t *Target, v string) error { t.Registry.URL = v; return nil },
	"schema-registry-user":          func(t *Target, v string) error { t.Registry.User = v; return nil },
	"schema-registry-password-file": func(t *Target, v string) error { t.Registry.PasswordFile = v; return nil },
	"schema-registry-token-file":    func(t *Target, v string) error { t.Registry.TokenFile = v; return nil },
	"schema-registry-ca":            func(t *Target, v string) error { t.Registry.CA = v; return nil },
	"schema-registry-cert":          func(t *Target, v string) error { t.Registry.Cert = v; return nil },
	"schema-registry-key":           func(t *Target, v string) error { t.Registry.Key = v; return nil },
}

// ContextKeys are the keys of a context, sorted.
func ContextKeys() []string { return slices.Sorted(maps.Keys(contextKeys)) }

func parseBool(to *bool, value string) (err error) {
	*to, err = strconv.ParseBool(value)
	if err != nil {
		return fmt.Errorf("%q is neither true nor false", value)
	}
	return nil
}

// ContextsPath returns $SLUICE_CONTEXTS, or sluice/contexts.properties in the user's configuration
// directory, or "".
func ContextsPath() string {
	if path := os.Getenv("SLUICE_CONTEXTS"); path != "" {
		return path
	}
	dir, err := os.UserConfigDir()
	if err != nil {
		return ""
	}
	return filepath.Join(dir, "sluice", "contexts.properties")
}

// ReadContexts reads and validates the contexts file. Only the default file may be missing:
// otherwise a command could reach the wrong cluster.
func ReadContexts() (Contexts, error) {
	c := Contexts{Path: ContextsPath()}
	if c.Path == "" {
		return c, nil
	}
	file, err := os.Open(c.Path)
	if named := os.Getenv("SLUICE_CONTEXTS") != ""; errors.Is(err, fs.ErrNotExist) && !named {
		return c, nil
	}
	if err != nil {
		return c, fmt.Errorf("cannot read the contexts: %w", err)
	}
	defer func() { _ = file.Close() }() // only read
	c.properties, err = properties.Read(file)
	if err != nil {
		return c, fmt.Errorf("%s: %w", c.Path, err)
	}
	for key, value := range c.properties {
		c.properties[key] = strings.TrimSpace(value)
	}
	c.Current = c.properties["current"]
	delete(c.properties, "current")
	for _, property := range slices.Sorted(maps.Keys(c.properties)) {
		_, key, ok := strings.Cut(property, ".")
		set, known := contextKeys[key]
		if !ok || !known {
			return c, fmt.Errorf("%s: %s is not a setting: want current=NAME, or NAME.KEY=VALUE with one of the keys %s", c.Path, property, strings.Join(ContextKeys(), ", "))
		}
		if err := set(&Target{}, c.properties[property]); err != nil {
			return c, fmt.Errorf("%s: %s: %w", c.Path, property, err)
		}
	}
	return c, nil
}

// Names are the names of the contexts, sorted.
func (c Contexts) Names() []string {
	names := map[string]bool{}
	for property := range c.properties {
		name, _, _ := strings.Cut(property, ".")
		names[name] = true
	}
	return slices.Sorted(maps.Keys(names))
}

// Target returns a context's cluster. Paths are relative to the file's directory.
func (c Contexts) Target(name string) (Target, error) {
	t := Target{Seeds: []string{DefaultAddress}, Source: "context " + name}
	if !slices.Contains(c.Names(), name) {
		return t, exit.With(exit.NotFound, fmt.Errorf("there is no context %s in %s, which has: %s", name, c.Path, strings.Join(c.Names(), ", ")))
	}
	for property, value := range c.properties {
		if of, key, _ := strings.Cut(property, "."); of == name {
			if err := contextKeys[key](&t, value); err != nil {
				return t, fmt.Errorf("%s: %s: %w", c.Path, property, err)
			}
		}
	}
	if len(t.Seeds) == 0 {
		return t, fmt.Errorf("%s: %s.bootstrap-server is empty: want HOST:PORT", c.Path, name)
	}
	for _, path := range []*string{
		&t.Security.CA, &t.Security.Cert, &t.Security.Key, &t.Security.PasswordFile, &t.Security.TokenFile, &t.Security.Keytab,
		&t.Registry.CA, &t.Registry.Cert, &t.Registry.Key, &t.Registry.PasswordFile, &t.Registry.TokenFile,
	} {
		if *path != "" && !filepath.IsAbs(*path) {
			*path = filepath.Join(filepath.Dir(c.Path), *path)
		}
	}
	t.Security.TLS = t.Security.TLS || t.Security.CA != "" || t.Security.Cert != "" || t.Security.ServerName != "" || t.Security.Insecure
	return t, nil
}
