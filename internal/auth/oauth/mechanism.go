package oauth

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/sasl"
	sasloauth "github.com/twmb/franz-go/pkg/sasl/oauth"
)

// ErrNoToken marks a login that failed in its Source.
var ErrNoToken = errors.New("no access token")

// ErrRefused marks a token that the broker rejected. It wraps the error of a wrong password.
var ErrRefused = fmt.Errorf("token refused: %w", kerr.SaslAuthenticationFailed)

// Mechanism returns the client side of OAUTHBEARER.
func (s Source) Mechanism(extensions map[string]string) sasl.Mechanism {
	return mechanism{sasloauth.Oauth(func(ctx context.Context) (sasloauth.Auth, error) {
		token, err := s(ctx)
		if err != nil {
			return sasloauth.Auth{}, fmt.Errorf("%w: %w", ErrNoToken, err)
		}
		return sasloauth.Auth{Token: token, Extensions: extensions}, nil
	})}
}

type mechanism struct{ sasl.Mechanism }

func (m mechanism) Authenticate(ctx context.Context, host string) (sasl.Session, []byte, error) {
	_, message, err := m.Mechanism.Authenticate(ctx, host)
	return m, message, err
}

// Challenge implements sasl.Session. A server sends a challenge only to report an error.
func (mechanism) Challenge(challenge []byte) (done bool, response []byte, err error) {
	if len(challenge) > 0 {
		return false, nil, fmt.Errorf("%#.200q: %w", challenge, ErrRefused)
	}
	return true, nil, nil
}
