package bearer

import (
	"crypto/rsa"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/go-jose/go-jose/v4"
)

const minRSABits = 2048 // RFC 7518, section 3.3

// parseKeySet returns the public signing keys. It skips all others, as RFC 7517 asks, and says why.
func parseKeySet(document []byte) (keys []jose.JSONWebKey, skipped []error, err error) {
	var set struct{ Keys []json.RawMessage }
	err = json.Unmarshal(document, &set)
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		return nil, nil, fmt.Errorf("invalid JSON at byte %d: %w", syntax.Offset, err)
	}
	if err != nil || set.Keys == nil {
		return nil, nil, errors.New(`not a JWKS: want a JSON object with a "keys" array`)
	}
	for i, raw := range set.Keys {
		if key, err := parseKey(raw); err != nil {
			skipped = append(skipped, fmt.Errorf("key %d %w", i+1, err))
		} else {
			keys = append(keys, key)
		}
	}
	return keys, skipped, nil
}

var errOtherUse = errors.New("has the use")

// isUnexpected reports whether a reason for skipping a key deserves a warning. Most providers publish
// encryption keys too.
func isUnexpected(reason error) bool { return !errors.Is(reason, errOtherUse) }

// parseKey returns the public part of a signing key.
func parseKey(raw json.RawMessage) (jose.JSONWebKey, error) {
	var key jose.JSONWebKey
	if err := key.UnmarshalJSON(normalized(raw)); err != nil {
		return key, fmt.Errorf("is malformed (%.100q)", strings.TrimPrefix(err.Error(), "go-jose/go-jose: "))
	}
	public := key.Public()
	switch modulus, isRSA := public.Key.(*rsa.PublicKey); {
	case key.Use != "" && key.Use != "sig":
		return public, fmt.Errorf(`%w %.16q, not "sig"`, errOtherUse, key.Use)
	case !public.Valid():
		return public, errors.New("is not an RSA, EC or Ed25519 key")
	case isRSA && modulus.N.BitLen() < minRSABits:
		return public, fmt.Errorf("has %d bits", modulus.N.BitLen())
	}
	return public, nil
}

var toBase64URL = strings.NewReplacer("+", "-", "/", "_", "=", "")

// normalized repairs what providers get wrong and Kafka tolerates: numbers in padded or plain base64,
// and malformed certificate members, which verifying a signature does not need.
func normalized(raw json.RawMessage) json.RawMessage {
	var members map[string]any
	if json.Unmarshal(raw, &members) != nil {
		return raw // the library reports it
	}
	maps.DeleteFunc(members, func(name string, _ any) bool { return strings.HasPrefix(name, "x5") })
	for _, name := range []string{"n", "e", "x", "y"} {
		if number, ok := members[name].(string); ok {
			members[name] = toBase64URL.Replace(number)
		}
	}
	repaired, _ := json.Marshal(members) // cannot fail for decoded JSON
	return repaired
}
