package config

// OAuthSettings are the OAUTHBEARER settings of one listener.
type OAuthSettings struct {
	// For validating clients' tokens:
	JWKSURL                                        string
	JWKSRefreshMs, JWKSBackoffMs, JWKSBackoffMaxMs int64
	Audiences                                      []string
	Issuer, SubjectClaim, GroupsClaim              string
	AllowUnverifiedAudience, AllowUnverifiedIssuer bool
	ClockSkewSeconds                               int64
	ValidatorClass                                 string

	// For this node's logins to other nodes:
	TokenURL, ClientID, ClientSecret, Scope string
	TokenTimeoutMs                          int64 // 0 if unset
	RefreshFactor                           float64
	UsesAssertion                           bool
	RetrieverClass                          string
}

// OAuth returns a listener's OAUTHBEARER settings, with the same prefixes as Mechanism.
func (b *Broker) OAuth(listener string) OAuthSettings {
	sasl := func(key string) value { return b.ofMechanism(listener, "OAUTHBEARER", "sasl."+key) }
	get := func(key string) value { return sasl("oauthbearer." + key) }
	wait := func(key string) int64 { return min(get(key).number, LongestWaitMs) }
	return OAuthSettings{
		JWKSURL:                 get("jwks.endpoint.url").text,
		JWKSRefreshMs:           wait("jwks.endpoint.refresh.ms"),
		JWKSBackoffMs:           wait("jwks.endpoint.retry.backoff.ms"),
		JWKSBackoffMaxMs:        wait("jwks.endpoint.retry.backoff.max.ms"),
		Audiences:               get("expected.audience").list,
		Issuer:                  get("expected.issuer").text,
		SubjectClaim:            get("sub.claim.name").text,
		GroupsClaim:             b.GroupsClaim(),
		AllowUnverifiedAudience: get("allow.unverified.audience").number == 1,
		AllowUnverifiedIssuer:   get("allow.unverified.issuer").number == 1,
		ClockSkewSeconds:        get("clock.skew.seconds").number,
		ValidatorClass:          get("jwt.validator.class").text,

		TokenURL:       get("token.endpoint.url").text,
		ClientID:       get("client.credentials.client.id").text,
		ClientSecret:   get("client.credentials.client.secret").text,
		Scope:          get("scope").text,
		TokenTimeoutMs: sasl("login.connect.timeout.ms").number + sasl("login.read.timeout.ms").number,
		RefreshFactor:  sasl("login.refresh.window.factor").double,
		UsesAssertion:  get("assertion.file").text != "" || get("assertion.private.key.file").text != "",
		RetrieverClass: get("jwt.retriever.class").text,
	}
}

// DelegationTokenSettings are the delegation.token.* settings.
type DelegationTokenSettings struct {
	Secret                                   string // empty disables delegation tokens
	MaxLifetimeMs, ExpiryMs, CheckIntervalMs int64
}

// DelegationTokens returns the settings of delegation tokens.
func (b *Broker) DelegationTokens() DelegationTokenSettings {
	return DelegationTokenSettings{
		Secret:          b.values.get("delegation.token.secret.key", Password).text,
		MaxLifetimeMs:   b.values.get("delegation.token.max.lifetime.ms", Long).number,
		ExpiryMs:        b.values.get("delegation.token.expiry.time.ms", Long).number,
		CheckIntervalMs: b.values.wait("delegation.token.expiry.check.interval.ms"),
	}
}

// PrincipalSettings decide how a listener derives a principal from a connection.
type PrincipalSettings struct {
	MappingRules, BuilderClass, EngineFactoryClass string
}

// Principals returns a listener's principal settings.
func (b *Broker) Principals(listener string) PrincipalSettings {
	return PrincipalSettings{
		MappingRules:       b.ofListener(listener, "ssl.principal.mapping.rules").text,
		BuilderClass:       b.ofListener(listener, "principal.builder.class").text,
		EngineFactoryClass: b.ofListener(listener, "ssl.engine.factory.class").text,
	}
}

// AdminListenerName returns sluice.admin.listener.name.
func (b *Broker) AdminListenerName() string { return b.values.text("sluice.admin.listener.name") }

// AdminLogoutURL returns sluice.admin.logout.url.
func (b *Broker) AdminLogoutURL() string { return b.values.text("sluice.admin.logout.url") }
