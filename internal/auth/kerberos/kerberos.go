// Package kerberos implements both sides of the SASL mechanism GSSAPI (RFC 4752) with Kerberos 5,
// without a security layer, as Kafka uses it. Only AES keys are accepted.
//
// It takes the ciphers and message layouts from gokrb5, and makes every decision about a ticket
// itself. No type of that library is exported. The library panics on some malformed input, so each
// ciphertext is checked before it is passed on, and each entry point turns a panic into an error.
// No error contains a key.
//
// Concurrency: Acceptor, Client, Keytab and ReplayCache are safe for concurrent use. An Exchange
// belongs to one connection.
package kerberos

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jcmturner/gokrb5/v8/iana/nametype"
	"github.com/jcmturner/gokrb5/v8/types"
)

// Mechanism is the name of the SASL mechanism.
const Mechanism = "GSSAPI"

// A Principal is a name such as alice@EXAMPLE.COM or kafka/host@EXAMPLE.COM.
type Principal struct {
	Components []string
	Realm      string
}

// ParsePrincipal parses NAME[/INSTANCE][@REALM].
func ParsePrincipal(text, defaultRealm string) (Principal, error) {
	name, realm, hasRealm := strings.Cut(text, "@")
	if !hasRealm {
		realm = defaultRealm
	}
	p := Principal{strings.Split(name, "/"), realm}
	switch {
	case slices.Contains(p.Components, "") || strings.Contains(realm, "@"):
		return Principal{}, fmt.Errorf("principal %.256q: want NAME@REALM or SERVICE/HOST@REALM", text)
	case realm == "":
		return Principal{}, fmt.Errorf("principal %.256q has no realm: add @REALM, or set default_realm in krb5.conf", text)
	}
	return p, nil
}

func (p Principal) String() string { return strings.Join(p.Components, "/") + "@" + p.Realm }

func (p Principal) equal(other Principal) bool {
	return p.Realm == other.Realm && slices.Equal(p.Components, other.Components)
}

func (p Principal) name() types.PrincipalName {
	return types.PrincipalName{NameType: nametype.KRB_NT_PRINCIPAL, NameString: p.Components}
}

var errMalformed = errors.New("malformed Kerberos data")

// recoverMalformed, when deferred, turns a panic of the library into an error.
func recoverMalformed(err *error) {
	if fault := recover(); fault != nil {
		*err = fmt.Errorf("%w: %v", errMalformed, fault)
	}
}
