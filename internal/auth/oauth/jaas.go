package oauth

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"time"
)

// Unsecured makes unsigned tokens from the unsecuredLogin* options of Kafka's login module.
func Unsecured(options map[string]string) (Source, error) {
	claims := map[string]any{}
	for name, value := range WithPrefix(options, "unsecuredLoginStringClaim_") {
		claims[name] = value
	}
	for name, value := range WithPrefix(options, "unsecuredLoginListClaim_") {
		if value != "" { // the first character is the separator
			claims[name] = strings.Split(value[1:], value[:1])
		}
	}
	for name, value := range WithPrefix(options, "unsecuredLoginNumberClaim_") {
		number, err := strconv.ParseFloat(value, 64)
		if err != nil {
			return nil, fmt.Errorf("unsecuredLoginNumberClaim_%s is not a number", name)
		}
		claims[name] = number
	}
	if subject := cmp.Or(options["unsecuredLoginPrincipalClaimName"], "sub"); claims[subject] == nil {
		return nil, fmt.Errorf("OAUTHBEARER needs sasl.oauthbearer.token.endpoint.url or the JAAS option unsecuredLoginStringClaim_%s", subject)
	}
	lifetime, err := strconv.ParseInt(cmp.Or(options["unsecuredLoginLifetimeSeconds"], "3600"), 10, 32)
	if err != nil {
		return nil, errors.New("unsecuredLoginLifetimeSeconds is not an integer")
	}
	return func(context.Context) (string, error) {
		timed, now := maps.Clone(claims), time.Now().Unix()
		timed["iat"], timed["exp"] = now, now+lifetime
		payload, err := json.Marshal(timed)
		encode := base64.RawURLEncoding.EncodeToString
		return encode([]byte(`{"alg":"none"}`)) + "." + encode(payload) + ".", err
	}, nil
}

// WithPrefix returns the JAAS options whose names start with prefix, without it.
func WithPrefix(options map[string]string, prefix string) map[string]string {
	found := map[string]string{}
	for option, value := range options {
		if name, ok := strings.CutPrefix(option, prefix); ok {
			found[name] = value
		}
	}
	return found
}

// Extensions returns the SASL extensions (KIP-342) that JAAS options ask for.
func Extensions(options map[string]string) map[string]string {
	extensions := WithPrefix(options, "unsecuredLoginExtension_")
	maps.Copy(extensions, WithPrefix(options, "extension_"))
	return extensions
}

// FromJAAS selects a source as Kafka's login module does: the grant if it has a URL, with defaults
// from the options, or else unsigned tokens.
func FromJAAS(g Grant, options map[string]string) (Source, error) {
	if g.URL == "" {
		return Unsecured(options)
	}
	g.ClientID = cmp.Or(g.ClientID, options["clientId"])
	g.ClientSecret = cmp.Or(g.ClientSecret, options["clientSecret"])
	g.Scope = cmp.Or(g.Scope, options["scope"])
	switch _, path, err := ParseEndpoint(g.URL); {
	case err != nil:
		return nil, fmt.Errorf("sasl.oauthbearer.token.endpoint.url: %w", err)
	case path != "":
		return File(path), nil
	case g.ClientID == "" || g.ClientSecret == "":
		return nil, errors.New("the token endpoint needs sasl.oauthbearer.client.credentials.client.id and .client.secret")
	}
	return g.Source(), nil
}
