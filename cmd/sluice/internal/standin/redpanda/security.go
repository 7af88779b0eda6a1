package redpanda

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sluice/broker/config"
	"sluice/cmd/sluice/internal/standin/imageenv"
)

const (
	scram256 = "SCRAM-SHA-256"
	scram512 = "SCRAM-SHA-512"
)

// tlsSettings is an item of kafka_api_tls.
type tlsSettings struct {
	Name              string `yaml:"name"`
	Enabled           bool   `yaml:"enabled"`
	KeyFile           string `yaml:"key_file"`
	CertFile          string `yaml:"cert_file"`
	TruststoreFile    string `yaml:"truststore_file"`
	RequireClientAuth bool   `yaml:"require_client_auth"`
}

// configureLogins sets each listener's security protocol, and the authorizer. As in Redpanda,
// enable_sasl turns on both SASL and ACLs, and counts only if kafka_enable_authorization is unset.
func (t *translation) configureLogins() error {
	var saslByDefault bool
	var authorization *bool
	secured, tlsErr := takeList[tlsSettings](t, "redpanda.kafka_api_tls")
	if err := errors.Join(
		tlsErr, t.take("redpanda.enable_sasl", &saslByDefault), t.take("redpanda.kafka_enable_authorization", &authorization),
	); err != nil {
		return err
	}
	authorizes := saslByDefault
	if authorization != nil {
		authorizes = *authorization
		if saslByDefault && slices.ContainsFunc(t.listeners, func(l endpoint) bool { return l.Login == "" }) {
			return errors.New("enable_sasl has no effect beside kafka_enable_authorization: " +
				"remove one of them, or give each listener an authentication_method")
		}
	}
	byListener, err := t.matchTLS(secured)
	if err != nil {
		return err
	}
	var protocols []string
	withSASL := 0
	for _, l := range t.listeners {
		if l.Login == "" && saslByDefault {
			l.Login = "sasl"
		}
		protocol, err := t.secureListener(l, byListener[l.listenerName()])
		if err != nil {
			return fmt.Errorf("listener %s: %w", l.listenerName(), err)
		}
		if protocol.UsesSASL() {
			withSASL++
		}
		protocols = append(protocols, l.listenerName()+":"+string(protocol))
	}
	t.Configs["listener.security.protocol.map"] = strings.Join(protocols, ",")
	t.loginsEverywhere = authorizes && withSASL == len(t.listeners)
	if authorizes {
		t.Configs["authorizer.class.name"] = config.StandardAuthorizer
	}
	return errors.Join(t.configureSASL(withSASL > 0), t.configurePrincipals())
}

// matchTLS returns the enabled TLS settings by listener name. Settings that match no listener are an
// error, because the listener that they were meant for would be plaintext.
func (t *translation) matchTLS(all []tlsSettings) (map[string]tlsSettings, error) {
	byListener := map[string]tlsSettings{}
	for _, s := range all {
		if !s.Enabled {
			continue
		}
		name := endpoint{Name: s.Name}.listenerName()
		if !slices.ContainsFunc(t.listeners, func(l endpoint) bool { return l.listenerName() == name }) {
			return nil, fmt.Errorf("redpanda.kafka_api_tls: no listener is named %q", s.Name)
		}
		if _, repeated := byListener[name]; repeated {
			return nil, fmt.Errorf("redpanda.kafka_api_tls names the listener %q twice", s.Name)
		}
		byListener[name] = s
	}
	return byListener, nil
}

// secureListener sets a listener's TLS configs and returns its protocol.
func (t *translation) secureListener(l endpoint, tls tlsSettings) (config.SecurityProtocol, error) {
	switch {
	case !slices.Contains([]string{"", "none", "sasl", "mtls_identity"}, l.Login):
		return "", errors.New("authentication_method must be none, sasl or mtls_identity")
	case l.Login == "mtls_identity" && !tls.RequireClientAuth:
		return "", errors.New("mtls_identity needs kafka_api_tls with require_client_auth")
	case tls.RequireClientAuth && tls.TruststoreFile == "":
		return "", errors.New("require_client_auth needs a truststore_file")
	case !tls.Enabled && l.Login == "sasl":
		return config.SASLPlaintext, nil
	case !tls.Enabled:
		return config.Plaintext, nil
	case tls.KeyFile == "" || tls.CertFile == "":
		return "", errors.New("kafka_api_tls needs a key_file and a cert_file")
	}
	key, keyErr := t.start.ReadFile(tls.KeyFile)
	chain, chainErr := t.start.ReadFile(tls.CertFile)
	if err := cmp.Or(keyErr, chainErr); err != nil {
		return "", err
	}
	prefix := "listener.name." + strings.ToLower(l.listenerName()) + ".ssl."
	t.Configs[prefix+"keystore.type"] = "PEM"
	t.Configs[prefix+"keystore.key"] = string(key)
	t.Configs[prefix+"keystore.certificate.chain"] = string(chain)
	if tls.TruststoreFile != "" {
		t.Configs[prefix+"truststore.type"] = "PEM"
		t.Configs[prefix+"truststore.location"] = tls.TruststoreFile
	}
	if tls.RequireClientAuth {
		t.Configs[prefix+"client.auth"] = "required"
	}
	if l.Login == "sasl" {
		return config.SASLSSL, nil
	}
	return config.SSL, nil
}

func (t *translation) configureSASL(used bool) error {
	mechanisms, err := takeList[string](t, "redpanda.sasl_mechanisms")
	if err != nil || !used {
		return err
	}
	if slices.ContainsFunc(mechanisms, func(m string) bool { return m != "SCRAM" }) {
		return errors.New("redpanda.sasl_mechanisms: only SCRAM is supported here; the others need Kafka's configs")
	}
	t.Configs["sasl.enabled.mechanisms"] = scram256 + "," + scram512
	t.Configs["sasl.mechanism.inter.broker.protocol"] = scram256
	if t.vars["RP_BOOTSTRAP_USER"] == "" && t.vars["SLUICE_INIT"] == "" {
		t.warnf("SASL is on, and Redpanda's admin API for creating users is missing: " +
			"create the first user with RP_BOOTSTRAP_USER=NAME:PASSWORD, or with a set-up file (SLUICE_INIT)")
	}
	return nil
}

func (t *translation) configurePrincipals() error {
	superusers, usersErr := takeList[string](t, "redpanda.superusers")
	rules, rulesErr := takeList[string](t, "redpanda.kafka_mtls_principal_mapping_rules")
	if err := errors.Join(usersErr, rulesErr); err != nil {
		return err
	}
	for i, name := range superusers {
		if strings.Contains(name, ";") {
			return errors.New("redpanda.superusers: a name cannot contain a semicolon")
		}
		superusers[i] = "User:" + name
	}
	if len(superusers) > 0 {
		t.Configs["super.users"] = strings.Join(superusers, ";")
	}
	if len(rules) > 0 {
		t.Configs["ssl.principal.mapping.rules"] = strings.Join(rules, ",")
	}
	return nil
}

func (t *translation) configureBootstrapUser() error {
	value := t.vars["RP_BOOTSTRAP_USER"]
	if value == "" {
		return nil
	}
	user, rest, _ := strings.Cut(value, ":")
	password, mechanism, _ := strings.Cut(rest, ":")
	mechanism = cmp.Or(mechanism, scram256)
	if user == "" || password == "" || mechanism != scram256 && mechanism != scram512 {
		return errors.New("RP_BOOTSTRAP_USER: want NAME:PASSWORD, optionally followed by :" + scram256 + " or :" + scram512)
	}
	credential, err := imageenv.SCRAMCredential(mechanism, user, password)
	t.SCRAM = append(t.SCRAM, credential)
	return err
}

// requireWebLogins checks a setting that asks for logins on an HTTP port. Sluice's HTTP ports follow
// the Kafka listeners, so they refuse every anonymous caller only if the listeners do.
func (t *translation) requireWebLogins(setting string) error {
	if t.loginsEverywhere {
		return nil
	}
	return fmt.Errorf("%s: Sluice's HTTP ports require a login only if every Kafka listener does: set redpanda.enable_sasl=true", setting)
}
