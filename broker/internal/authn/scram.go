package authn

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"sluice/internal/scram"
)

// The grammar of RFC 5802, section 7, without channel binding. Kafka's extension names may have
// several letters.
const (
	scramName       = `((?:[^\x00=,]|=2C|=3D)+)`
	scramNonce      = `([\x21-\x2b\x2d-\x7e]+)`
	scramExtensions = `((?:,[A-Za-z]+=[^\x00,]+)*)`

	maxScramMessageBytes = 8 << 10
)

var (
	clientFirst = regexp.MustCompile(`^([ny],(?:a=` + scramName + `)?,)(n=` + scramName + `,r=` + scramNonce + scramExtensions + `)$`)
	clientFinal = regexp.MustCompile(`^(c=([^,]+),r=` + scramNonce + scramExtensions + `),p=([^,]+)$`)
	decodeName  = strings.NewReplacer("=2C", ",", "=3D", "=").Replace

	errMalformedScram = errors.New("malformed SCRAM message")
	errNoCredential   = errors.New("the user has no credential for this mechanism")
)

// scramExchange implements SCRAM (RFC 5802).
type scramExchange struct {
	mechanism   scram.Mechanism
	credentials Credentials
	serverNonce string

	user, gs2Header, clientNonce string
	transcript                   string // the first two parts of AuthMessage; empty before the first step
}

func newScramExchange(m scram.Mechanism, credentials Credentials) *scramExchange {
	return &scramExchange{mechanism: m, credentials: credentials, serverNonce: rand.Text()}
}

func (e *scramExchange) claimedUser() string { return e.user }

func (e *scramExchange) step(token string) (challenge string, done bool, err error) {
	if len(token) > maxScramMessageBytes {
		return "", false, errMalformedScram
	}
	if e.transcript == "" {
		challenge, err = e.first(token)
		return challenge, false, err
	}
	challenge, err = e.final(token)
	return challenge, err == nil, err
}

func (e *scramExchange) first(token string) (string, error) {
	m := clientFirst.FindStringSubmatch(token)
	if m == nil {
		return "", errMalformedScram
	}
	authorizationID, bare, extensions := decodeName(m[2]), m[3], m[6]
	e.gs2Header, e.user, e.clientNonce = m[1], decodeName(m[4]), m[5]
	credential := e.credentials(e.user, int8(e.mechanism))
	switch {
	case strings.Contains(strings.ToLower(extensions)+",", ",tokenauth=true,"):
		return "", errors.New("delegation tokens are not supported")
	case credential == nil:
		return "", errNoCredential
	case authorizationID != "" && authorizationID != e.user:
		return "", errAuthorizationID
	case credential.Iterations < scram.MinIterations:
		return "", errors.New("the stored credential has too few iterations")
	}
	challenge := fmt.Sprintf("r=%s%s,s=%s,i=%d", e.clientNonce, e.serverNonce, base64.StdEncoding.EncodeToString(credential.Salt), credential.Iterations)
	e.transcript = bare + "," + challenge
	return challenge, nil
}

func (e *scramExchange) final(token string) (string, error) {
	m := clientFinal.FindStringSubmatch(token)
	if m == nil {
		return "", errMalformedScram
	}
	authMessage, binding, nonce := e.transcript+","+m[1], m[2], m[3]
	proof, err := base64.StdEncoding.DecodeString(m[5])
	fullNonce := e.clientNonce + e.serverNonce
	credential := e.credentials(e.user, int8(e.mechanism)) // again: it may have been revoked
	switch {
	case err != nil:
		return "", errMalformedScram
	case binding != base64.StdEncoding.EncodeToString([]byte(e.gs2Header)):
		return "", errors.New("channel binding differs from the first message")
	// librdkafka before 2.6.1 repeats its own nonce. Both forms contain the fresh server nonce.
	case nonce != fullNonce && nonce != e.clientNonce+fullNonce:
		return "", errors.New("nonce mismatch")
	case credential == nil:
		return "", errNoCredential
	case !e.mechanism.Verify(credential.StoredKey, authMessage, proof):
		return "", errors.New("wrong password")
	}
	return "v=" + base64.StdEncoding.EncodeToString(e.mechanism.Sign(credential.ServerKey, authMessage)), nil
}
