package authn

import (
	"crypto/rand"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"

	"sluice/broker/config"
	"sluice/internal/assert"
	"sluice/internal/auth/scram"
	"sluice/internal/java"
	"sluice/protocol/logrecord"
)

// StaticUser is an account of a development broker, valid for PLAIN and SCRAM. It is not stored in
// the metadata, so it survives a reset and ends with the process.
type StaticUser struct{ Name, Password string }

// RequireLogin changes sources, which have a profile, so that every client listener uses SASL.
func RequireLogin(sources config.Sources) error {
	c, _, err := config.Load(sources)
	if err != nil {
		return err
	}
	protocols := map[string]string{}
	for _, l := range c.Listeners {
		protocol := string(l.SecurityProtocol)
		if !l.Controller && !l.SecurityProtocol.UsesSASL() {
			protocol = "SASL_" + protocol
		}
		protocols[l.Name] = l.Name + ":" + protocol
	}
	sources.Overrides["listener.security.protocol.map"] = strings.Join(slices.Sorted(maps.Values(protocols)), ",")
	sources.Overrides["inter.broker.listener.name"] = c.InterBrokerListenerName
	sources.Profile["sasl.enabled.mechanisms"] = "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"
	sources.Profile["sasl.mechanism.inter.broker.protocol"] = mechanismPlain
	return nil
}

// staticModule returns the static users as JAAS. The first one is also the node's own account.
func (o Options) staticModule() java.LoginModule {
	options := map[string]string{"username": o.Users[0].Name, "password": o.Users[0].Password}
	for _, u := range o.Users {
		options["user_"+u.Name] = u.Password
	}
	return java.LoginModule{Class: plainModule, Options: options}
}

// staticCredentials adds the static users to the metadata's, which take precedence.
type staticCredentials struct {
	Credentials
	// static hashes the passwords at its first call, so that a start does not. It hashes all at once, or the
	// time of a login would show whether the user exists.
	static func() []*logrecord.UserScramCredentialRecord
}

func (s staticCredentials) ScramCredential(user string, mechanism int8) *logrecord.UserScramCredentialRecord {
	found := s.Credentials.ScramCredential(user, mechanism)
	for _, c := range s.static() {
		if found == nil && c.Name == user && c.Mechanism == mechanism {
			return c
		}
	}
	return found
}

func (o Options) withStaticUsers() (func() Credentials, error) {
	for i, u := range o.Users {
		if u.Name == "" || u.Password == "" || slices.ContainsFunc(o.Users[:i], func(other StaticUser) bool { return other.Name == u.Name }) {
			return nil, errors.New("each user needs a unique name and a password")
		}
	}
	users := slices.Clone(o.Users)
	static := sync.OnceValue(func() []*logrecord.UserScramCredentialRecord { return hashPasswords(users) })
	return func() Credentials { return staticCredentials{o.Credentials(), static} }, nil
}

func hashPasswords(users []StaticUser) (credentials []*logrecord.UserScramCredentialRecord) {
	for _, u := range users {
		for _, m := range []scram.Mechanism{scram.SHA256, scram.SHA512} {
			c := &logrecord.UserScramCredentialRecord{Name: u.Name, Mechanism: int8(m), Salt: []byte(rand.Text()), Iterations: scram.MinIterations}
			salted, err := m.SaltPassword(u.Password, c.Salt, scram.MinIterations)
			assert.That(err == nil, "PBKDF2 accepts the hashes and the salt of static users")
			c.StoredKey, c.ServerKey = m.Keys(salted)
			credentials = append(credentials, c)
		}
	}
	return credentials
}
