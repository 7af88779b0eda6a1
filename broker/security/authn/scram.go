package authn

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"sluice/internal/auth/scram"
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
)

// scramExchange implements SCRAM (RFC 5802).
type scramExchange struct {
	mechanism   scram.Mechanism
	accounts    accounts
	serverNonce string

	identity                     Identity // only the claimed user until the proof is verified, then the account's
	isToken                      bool     // user is the id of a delegation token
	user, gs2Header, clientNonce string   // from the client's first message
	transcript                   string   // the first two parts of AuthMessage; empty before the first step
}

func newScramExchange(m scram.Mechanism, accounts accounts) *scramExchange {
	return &scramExchange{mechanism: m, accounts: accounts, serverNonce: rand.Text()}
}

func (e *scramExchange) claimed() Identity { return e.identity }

func (e *scramExchange) step(_ context.Context, token string) (challenge string, done bool, err error) {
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
	e.identity.User, e.isToken = e.user, strings.Contains(strings.ToLower(extensions)+",", ",tokenauth=true,")
	account, err := e.accounts(e.mechanism, e.user, e.isToken)
	if err != nil {
		return "", err
	}
	if authorizationID != "" && authorizationID != e.user {
		return "", errAuthorizationID
	}
	challenge := fmt.Sprintf("r=%s%s,s=%s,i=%d", e.clientNonce, e.serverNonce, base64.StdEncoding.EncodeToString(account.salt), account.iterations)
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
	switch {
	case err != nil:
		return "", errMalformedScram
	case binding != base64.StdEncoding.EncodeToString([]byte(e.gs2Header)):
		return "", errors.New("channel binding differs from the first message")
	// librdkafka before 2.6.1 repeats its own nonce. Both forms contain the fresh server nonce.
	case nonce != fullNonce && nonce != e.clientNonce+fullNonce:
		return "", errors.New("nonce mismatch")
	}
	account, err := e.accounts(e.mechanism, e.user, e.isToken) // again: it may have been revoked
	if err != nil {
		return "", err
	}
	storedKey, serverKey, err := account.keys()
	if err != nil {
		return "", err
	}
	if !e.mechanism.Verify(storedKey, authMessage, proof) {
		return "", errors.New("wrong password")
	}
	e.identity = account.identity
	return "v=" + base64.StdEncoding.EncodeToString(e.mechanism.Sign(serverKey, authMessage)), nil
}
