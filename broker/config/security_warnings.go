package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// securityWarnings reports ssl.* and sasl.* configs that Kafka accepts but does not apply, which
// can leave a listener more open than its operator believes.
func (b *Broker) securityWarnings() (warnings []Warning) {
	for _, key := range slices.Sorted(maps.Keys(b.layers.static)) {
		source := b.layers.origin[key]
		if source == sourceProfile || b.layers.static[key] == "" {
			continue
		}
		if why := b.whyIneffective(key); why != "" {
			warnings = append(warnings, Warning{Key: key, Source: source, Message: "has no effect: " + why})
		}
	}
	return warnings
}

const jaasNeedsPrefixes = "write listener.name.LISTENER.MECHANISM.sasl.jaas.config"

// whyIneffective returns why a security config is not applied, or "".
func (b *Broker) whyIneffective(key string) string {
	serves := func(match func(SecurityProtocol) bool) bool {
		return slices.ContainsFunc(b.Listeners, func(l Listener) bool { return match(l.SecurityProtocol) })
	}
	switch key {
	case "sasl.jaas.config":
		return jaasNeedsPrefixes
	case "sasl.enabled.mechanisms":
		// A controller may share its file with brokers that do use SASL.
		if b.IsBroker && !serves(SecurityProtocol.UsesSASL) && !b.ControllerSecurityProtocol.UsesSASL() {
			return "no listener uses SASL, so clients need no login"
		}
	case "ssl.client.auth":
		if b.IsBroker && b.values.text(key) != "none" && !serves(func(p SecurityProtocol) bool { return p == SSL }) {
			return "no listener has the protocol SSL; a SASL_SSL listener needs listener.name.LISTENER.ssl.client.auth"
		}
	}
	return b.whyIneffectiveOnListener(key)
}

func (b *Broker) whyIneffectiveOnListener(key string) string {
	rest, base, prefixed := splitListenerKey(key)
	isTLS, isSASL := strings.HasPrefix(base, "ssl."), strings.HasPrefix(base, "sasl.")
	if !prefixed || !isTLS && !isSASL || brokerRow(key) == nil { // Load reports unknown keys
		return ""
	}
	name := strings.ToUpper(strings.TrimSuffix(strings.TrimPrefix(key, listenerPrefix), "."+rest))
	switch protocol, known := b.protocolOf(name); {
	case !known:
		return "there is no listener " + name
	case key != strings.ToLower(key):
		return "write " + strings.ToLower(key)
	case isTLS && !protocol.UsesTLS():
		return fmt.Sprintf("listener %s uses %s, which has no TLS", name, protocol)
	case isSASL && !protocol.UsesSASL():
		return fmt.Sprintf("listener %s uses %s, which has no SASL login", name, protocol)
	case rest == "sasl.jaas.config":
		return jaasNeedsPrefixes
	}
	return ""
}

// protocolOf also knows the listeners that only other nodes serve.
func (b *Broker) protocolOf(listener string) (protocol SecurityProtocol, known bool) {
	protocols, _ := parseProtocolMap(b.values.text("listener.security.protocol.map")) // validated by Load
	protocol, known = protocols[listener]
	if !known && namesListener(b.ControllerListenerNames, listener) {
		return Plaintext, true
	}
	return protocol, known
}
