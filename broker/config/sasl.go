package config

import "strings"

// UsesSASL reports whether clients must log in.
func (p SecurityProtocol) UsesSASL() bool { return p == SASLPlaintext || p == SASLSSL }

// UsesTLS reports whether connections are encrypted.
func (p SecurityProtocol) UsesTLS() bool { return p == SSL || p == SASLSSL }

// SASLSettings are the SASL settings of one listener.
type SASLSettings struct {
	EnabledMechanisms                         []string
	InterBrokerMechanism, ControllerMechanism string
	MaxReceiveBytes                           int
	FailureDelayMs                            int64
}

// SASL returns the settings of a listener. Keys with its prefix override the general ones.
func (b *Broker) SASL(listener string) SASLSettings {
	return SASLSettings{
		EnabledMechanisms:    b.ofListener(listener, "sasl.enabled.mechanisms").list,
		InterBrokerMechanism: b.values.text("sasl.mechanism.inter.broker.protocol"),
		ControllerMechanism:  b.values.text("sasl.mechanism.controller.protocol"),
		MaxReceiveBytes:      int(b.ofListener(listener, "sasl.server.max.receive.size").number),
		FailureDelayMs:       b.values.wait("connection.failed.authentication.delay.ms"),
	}
}

// MechanismSettings are the settings of one SASL mechanism on one listener.
type MechanismSettings struct {
	JAASKey, JAAS string // as in Kafka, sasl.jaas.config counts only with both prefixes
	MaxReauthMs   int64
	Classes       map[string]string // Java classes that would take part in a login, by config key
}

// Mechanism returns the settings of a mechanism. Keys prefixed with
// listener.name.LISTENER.MECHANISM. override those of the listener.
func (b *Broker) Mechanism(listener, mechanism string) MechanismSettings {
	get := func(key string) value { return b.ofMechanism(listener, mechanism, key) }
	s := MechanismSettings{
		JAASKey: mechanismPrefix(listener, mechanism) + "sasl.jaas.config", Classes: map[string]string{},
		MaxReauthMs: min(get("connections.max.reauth.ms").number, LongestWaitMs),
	}
	s.JAAS = b.layers.static[s.JAASKey]
	for _, key := range []string{
		"principal.builder.class", "sasl.server.callback.handler.class", "sasl.client.callback.handler.class",
		"sasl.login.callback.handler.class", "sasl.login.class",
	} {
		if class := get(key).text; class != "" {
			s.Classes[key] = class
		}
	}
	return s
}

// KerberosSettings are the settings of GSSAPI on one listener, apart from its JAAS.
type KerberosSettings struct {
	ServiceName string
	Rules       []string // sasl.kerberos.principal.to.local.rules
}

// Kerberos returns the settings of GSSAPI on a listener.
func (b *Broker) Kerberos(listener string) KerberosSettings {
	return KerberosSettings{
		ServiceName: b.ofMechanism(listener, "GSSAPI", "sasl.kerberos.service.name").text,
		Rules:       b.ofMechanism(listener, "GSSAPI", "sasl.kerberos.principal.to.local.rules").list,
	}
}

func mechanismPrefix(listener, mechanism string) string {
	return listenerPrefix + strings.ToLower(listener+"."+mechanism+".")
}

func (b *Broker) ofMechanism(listener, mechanism, key string) value {
	if text, own := b.layers.static[mechanismPrefix(listener, mechanism)+key]; own {
		v, _ := brokerTable.byName[key].parse(text) // validated by Load
		return v
	}
	return b.ofListener(listener, key)
}

// clientAuth returns a listener's ssl.client.auth. SASL_SSL listeners ignore the unprefixed key
// (KIP-684).
func (b *Broker) clientAuth(listener string) string {
	_, own := b.layers.set[listenerPrefix+strings.ToLower(listener)+".ssl.client.auth"]
	for _, l := range b.Listeners {
		if !own && l.SecurityProtocol == SASLSSL && strings.EqualFold(l.Name, listener) {
			return "none"
		}
	}
	return b.ofListener(listener, "ssl.client.auth").text
}
