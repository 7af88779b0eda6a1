package authn

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"strings"

	"sluice/internal/auth/scram"
	"sluice/protocol/logrecord"
)

var (
	errNoCredential = errors.New("the user has no credential for this mechanism")
	errUserDeleted  = errors.New("the user has been deleted")
)

// Credentials are the accounts in the metadata log. Each method returns nil for an unknown name.
type Credentials interface {
	ScramCredential(user string, mechanism int8) *logrecord.UserScramCredentialRecord
	DelegationToken(id string) *logrecord.DelegationTokenRecord
}

// TokenHMAC returns the secret of a delegation token. Its base64 form is the SCRAM password.
func TokenHMAC(secretKey, tokenID string) []byte {
	return scram.SHA512.Sign([]byte(secretKey), tokenID)
}

// An account is what a SCRAM name logs in to: a user, or the owner of a delegation token.
type account struct {
	identity   Identity
	salt       []byte
	iterations int
	keys       func() (storedKey, serverKey []byte, err error) // expensive for a token
}

// accounts looks up the current state of an account.
type accounts func(m scram.Mechanism, name string, isToken bool) (account, error)

func (o Options) account(m scram.Mechanism, name string, isToken bool) (account, error) {
	if isToken {
		return o.tokenAccount(m, name)
	}
	switch c := o.Credentials().ScramCredential(name, int8(m)); {
	case c == nil:
		return account{}, errNoCredential
	case c.Iterations < scram.MinIterations:
		return account{}, errors.New("the stored credential has too few iterations")
	default:
		return account{
			identity: Identity{User: c.Name}, salt: c.Salt, iterations: int(c.Iterations),
			keys: func() ([]byte, []byte, error) { return c.StoredKey, c.ServerKey, nil },
		}, nil
	}
}

func (o Options) tokenAccount(m scram.Mechanism, id string) (account, error) {
	secret, token := o.Config.DelegationTokens().Secret, o.Credentials().DelegationToken(id)
	if secret == "" {
		return account{}, errors.New("delegation tokens are disabled: delegation.token.secret.key is not set")
	}
	leftMs, err := tokenLeftMs(token, o.MetadataNowMs())
	if err != nil {
		return account{}, err
	}
	owner, isUser := strings.CutPrefix(token.Owner, "User:")
	if !isUser || owner == "" { // a token of Group:admin must not act as User:admin
		return account{}, errors.New("the owner of the delegation token is not a user")
	}
	salt := sha256.Sum256([]byte(id)) // the password is random, so the salt need not be
	return account{
		identity: Identity{User: owner, TokenAuthenticated: true, Lifetime: millis(leftMs)},
		salt:     salt[:], iterations: scram.MinIterations,
		keys: func() ([]byte, []byte, error) {
			salted, err := m.SaltPassword(base64.StdEncoding.EncodeToString(TokenHMAC(secret, id)), salt[:], scram.MinIterations)
			storedKey, serverKey := m.Keys(salted)
			return storedKey, serverKey, err
		},
	}, nil
}

// tokenLeftMs returns how long a delegation token remains valid, or why it is not. token may be nil.
func tokenLeftMs(token *logrecord.DelegationTokenRecord, nowMs int64) (int64, error) {
	if token == nil {
		return 0, errors.New("unknown delegation token")
	}
	leftMs := min(token.ExpirationTimestamp, token.MaxTimestamp) - nowMs
	if leftMs <= 0 {
		return 0, errors.New("the delegation token has expired")
	}
	return leftMs, nil
}

// accountName is a user, or the id of a delegation token.
type accountName struct {
	name    string
	isToken bool
}

// checkExists fails if an account has been removed, and accepts the zero name. A user exists while it
// has any credential, so that a new password or mechanism can be rolled out to running clients.
func (a *Authenticator) checkExists(account accountName) error {
	if account.name == "" {
		return nil
	}
	credentials := a.credentials()
	if account.isToken {
		_, err := tokenLeftMs(credentials.DelegationToken(account.name), a.tokenNowMs())
		return err
	}
	for _, m := range []scram.Mechanism{scram.SHA512, scram.SHA256} {
		if credentials.ScramCredential(account.name, int8(m)) != nil {
			return nil
		}
	}
	return errUserDeleted
}
