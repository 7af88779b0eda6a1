// Package definition reads and checks the configs that define a mirror, including its secrets. Brokers store
// the JSON of these types, so fields may be added but not changed.
package definition

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"slices"
	"strings"

	"sluice/internal/auth/credentials"
	"sluice/protocol/ext/mirror"
)

// Source says how to reach the source cluster. It has secrets, so it never leaves the brokers.
type Source struct {
	Seeds    []string          `json:"seeds"`
	TLS      *credentials.TLS  `json:"tls,omitempty"`
	Login    credentials.Login `json:"login,omitzero"`
	Registry *Registry         `json:"registry,omitempty"` // nil unless schemas are copied
	// LoginFile names a file on the brokers that has the TLS settings and the login, which are then unset here.
	LoginFile string `json:"loginFile,omitempty"`
}

// Registry says how to reach the source's schema registry.
type Registry struct {
	URL   string            `json:"url"`
	TLS   *credentials.TLS  `json:"tls,omitempty"`
	Login credentials.Login `json:"login,omitzero"`
}

// Check returns why a broker could never use the source, or nil.
func (s Source) Check() error {
	if len(s.Seeds) == 0 {
		return errors.New("the source has no address")
	}
	for _, seed := range s.Seeds {
		if host, port, _ := net.SplitHostPort(seed); host == "" || port == "" || strings.ContainsAny(seed, "@/") {
			return errors.New("an address of the source is not HOST:PORT") // not quoted: it may hold a password
		}
	}
	_, err := s.TLS.Config()
	err = cmp.Or(err, s.Login.Check(), s.checkLoginFile())
	if s.Login.TokenURL != "" {
		err = cmp.Or(err, checkURL("the token endpoint", s.Login.TokenURL))
	}
	if s.Registry != nil {
		_, invalid := s.Registry.TLS.Config()
		err = cmp.Or(err, invalid, checkURL("the schema registry", s.Registry.URL))
	}
	return err
}

func (s Source) checkLoginFile() error {
	switch {
	case s.LoginFile == "":
		return nil
	case mirror.CheckName(s.LoginFile) != nil:
		return errors.New("a login file is named without its directory and .properties, by letters, digits, '_' or '-'")
	case s.TLS != nil || s.Login.Mechanism != "":
		return errors.New("a login file has all TLS and SASL settings, so give no others")
	}
	return nil
}

// checkURL refuses a file URL, with which a caller could read a broker's files.
func checkURL(what, text string) error {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return fmt.Errorf("%s needs an http or https URL", what) // not quoted: it may hold a password
	}
	return nil
}

// Definition is a mirror as the cluster configs have it.
type Definition struct {
	Name     string
	Source   Source
	Spec     mirror.Spec
	Goal     mirror.Goal
	Accepted []string
}

// Read returns a mirror's definition. After an error it has the name and the goal, so that the mirror can
// still be stopped.
func Read(configs map[string]string, name string) (Definition, error) {
	d := Definition{Name: name, Goal: mirror.GoalIn(configs, name)}
	d.Accepted = strings.FieldsFunc(configs[mirror.AcceptedPart.Key(name)], func(r rune) bool { return r == ',' })
	if !slices.Contains([]mirror.Goal{mirror.Run, mirror.Pause, mirror.Drain, mirror.Stop, mirror.Force, mirror.Delete}, d.Goal) {
		return d, fmt.Errorf("%q is not a goal", d.Goal)
	}
	if json.Unmarshal([]byte(configs[mirror.SourcePart.Key(name)]), &d.Source) != nil { // the error could quote a secret
		return d, errors.New("its source is missing or malformed")
	}
	if err := json.Unmarshal([]byte(configs[mirror.SpecPart.Key(name)]), &d.Spec); err != nil {
		return d, fmt.Errorf("its spec is malformed: %w", err)
	}
	return d, cmp.Or(mirror.CheckName(name), d.Source.Check(), d.Spec.Check())
}

// CheckConfigs returns why the mirrors in a cluster's configs are invalid, or nil.
func CheckConfigs(configs map[string]string) error {
	names := mirror.Names(configs)
	if len(names) > mirror.MaxMirrors {
		return fmt.Errorf("a cluster can have at most %d mirrors", mirror.MaxMirrors)
	}
	rest := maps.Clone(configs)
	for _, name := range names {
		if _, err := Read(configs, name); err != nil {
			return fmt.Errorf("mirror %s: %w", name, err)
		}
		for _, key := range mirror.Keys(name) {
			delete(rest, key)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(rest)) {
		if mirror.IsKey(key) {
			return fmt.Errorf("%s belongs to no mirror", key)
		}
	}
	return nil
}

// WithoutSecrets returns the URL of a Registry as reports show it.
func WithoutSecrets(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return ""
	}
	return (&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path}).String()
}
