package authn

import (
	"encoding/base64"
	"errors"

	"sluice/internal/auth/scram"
	"sluice/internal/java"
)

// ErrTokenEnded is the failure of a caller who knows the secret of a delegation token that is no longer valid.
var ErrTokenEnded = errors.New("the delegation token has expired or has been revoked")

// secrets looks up the secret that the node shares with a caller, and whom it identifies. A SCRAM user
// has none: the node stores only one-way derivatives of the password. An unknown name has a secret
// only if it could be that of a token which has ended.
type secrets func(name string) (secret string, id Identity, known bool)

func plainSecrets(modules []java.LoginModule) secrets {
	users := plainPasswords(modules)
	return func(user string) (string, Identity, bool) {
		return users[user], Identity{User: user}, users[user] != ""
	}
}

func (o Options) tokenSecret(tokenID string) (string, Identity, bool) {
	key := o.Config.DelegationTokens().Secret
	if key == "" {
		return "", Identity{}, false
	}
	account, err := o.tokenAccount(scram.SHA256, tokenID)
	return base64.StdEncoding.EncodeToString(TokenHMAC(key, tokenID)), account.identity, err == nil
}

// CheckSignature authenticates a request that is signed with a shared secret: the password of one of
// the listener's PLAIN users or, if it has SCRAM, the HMAC of a delegation token in base64. name is
// the user or the token's ID, and signedWith reports whether a secret gives the request's signature.
func (a *Authenticator) CheckSignature(listener, name string, signedWith func(secret string) bool) (Login, error) {
	for _, m := range a.mechanisms(listener) {
		if m.secret == nil {
			continue
		}
		secret, id, known := m.secret(name)
		switch matches := signedWith(secret); { // an unknown name takes as long
		case matches && known:
			return Login{Identity: m.limit(id)}, nil
		case matches && secret != "":
			return Login{User: name}, ErrTokenEnded
		}
	}
	return Login{User: name}, errors.New("neither a PLAIN user nor a live delegation token, or a wrong signature")
}
