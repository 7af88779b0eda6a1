package authn

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"slices"
	"strings"

	"sluice/internal/java"
)

// passwords holds digests by user name, so that a comparison does not reveal a password's length.
type passwords map[string][sha256.Size]byte

func (p passwords) match(user, password string) bool {
	want, known := p[user]
	got := sha256.Sum256([]byte(password))
	return subtle.ConstantTimeCompare(got[:], want[:]) == 1 && known
}

func plainUsers(modules []java.LoginModule) passwords {
	users := passwords{}
	for user, password := range plainPasswords(modules) {
		users[user] = sha256.Sum256([]byte(password))
	}
	return users
}

// plainPasswords collects the user_NAME options. The first module that names a user wins.
func plainPasswords(modules []java.LoginModule) map[string]string {
	users := map[string]string{}
	for _, m := range slices.Backward(modules) {
		for option, password := range m.Options {
			if user, ok := strings.CutPrefix(option, "user_"); ok && m.Class == plainModule {
				users[user] = password
			}
		}
	}
	return users
}

// plainExchange implements PLAIN (RFC 4616).
type plainExchange struct {
	users passwords
	user  string // as the client claims it; set before the password is checked
}

func (e *plainExchange) claimed() Identity { return Identity{User: e.user} }

func (e *plainExchange) step(_ context.Context, token string) (challenge string, done bool, err error) {
	fields := strings.SplitN(token, "\x00", 4)
	if len(fields) != 3 {
		return "", false, publicError(fmt.Sprintf("Invalid SASL/PLAIN response: expected 3 tokens, got %d", len(fields)))
	}
	authorizationID, password := fields[0], fields[2]
	e.user = fields[1]
	switch {
	case e.user == "":
		err = publicError("Authentication failed: username not specified")
	case password == "":
		err = publicError("Authentication failed: password not specified")
	case !e.users.match(e.user, password):
		err = publicError("Authentication failed: Invalid username or password")
	case authorizationID != "" && authorizationID != e.user:
		err = errAuthorizationID
	}
	return "", err == nil, err
}
