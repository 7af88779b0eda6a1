package imageenv

import (
	"cmp"
	"maps"
	"net"
	"slices"
	"strings"

	"sluice/broker/config"
)

// configureListeners completes the listeners as the other images' default files would.
func (t *translation) configureListeners() error {
	explicit := t.anySet([]string{"KAFKA_LISTENERS", "KAFKA_CFG_LISTENERS"})
	if !explicit && t.file["listeners"] != "" {
		explicit = true
		// Listeners derived from the advertised ones bind all interfaces. Only Apache's image lets
		// them replace those of a file.
		if t.configs["listeners"] != "" && t.ConfigFile != apacheConfigFile {
			t.configs["listeners"] = t.file["listeners"]
		}
	}
	for _, key := range []string{"listeners", "advertised.listeners", "controller.listener.names", "controller.quorum.voters"} {
		t.configs[key] = strings.Join(split(t.configs[key], ","), ",")
		if t.configs[key] == "" {
			delete(t.configs, key)
		}
	}
	if t.hasRole("broker") {
		t.applyHostAndPort(explicit)
	}
	listens := slices.Contains(t.listenerNames("listeners"), "CONTROLLER")
	if t.hasQuorum() || listens && !slices.Contains(t.listenerNames("advertised.listeners"), "CONTROLLER") {
		t.setDefault("controller.listener.names", "CONTROLLER")
	}
	if !explicit && !listens && t.hasRole("controller") && t.get("controller.listener.names") == "CONTROLLER" {
		t.configs["listeners"] = strings.Join(append(t.list("listeners"), "CONTROLLER://:"+t.controllerPort()), ",")
	}
	if slices.Contains(t.listenerNames("listeners"), "PLAINTEXT_HOST") { // confluent-local's default
		t.setDefault("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT,CONTROLLER:PLAINTEXT")
	}
	t.restoreListenerPrefixes()
	return nil
}

// applyHostAndPort converts the host and port configs that Kafka 3.0 removed.
func (t *translation) applyHostAndPort(explicitListeners bool) {
	t.warnOfUnusedHostAndPort()
	host, port := t.take("host.name"), cmp.Or(t.take("port"), "9092")
	advertisedHost, advertisedPort := t.take("advertised.host.name"), t.take("advertised.port")
	if !explicitListeners {
		advertisedHost = cmp.Or(advertisedHost, t.vars["HOSTNAME_VALUE"])
	}
	t.setDefault("listeners", "PLAINTEXT://"+net.JoinHostPort(host, port))
	if advertisedHost != "" || advertisedPort != "" {
		advertisedHost = cmp.Or(advertisedHost, host)
		if advertisedHost == "0.0.0.0" {
			advertisedHost = ""
		}
		t.setDefault("advertised.listeners", "PLAINTEXT://"+net.JoinHostPort(advertisedHost, cmp.Or(advertisedPort, port)))
	}
}

// warnOfUnusedHostAndPort names those that listeners override. The broker does so for a file's.
func (t *translation) warnOfUnusedHostAndPort() {
	listens, advertises := t.get("listeners") != "", t.get("advertised.listeners") != ""
	advertisedHost, advertisedPort := t.get("advertised.host.name"), t.get("advertised.port")
	// One half of an advertised address takes the other from host.name or port.
	completesHost := !advertises && advertisedHost == "" && advertisedPort != ""
	completesPort := !advertises && advertisedPort == "" && advertisedHost != ""
	var unused []string
	add := func(key string, overridden bool) {
		if overridden && t.configs[key] != "" {
			unused = append(unused, key)
		}
	}
	add("host.name", listens && !completesHost)
	add("port", listens && !completesPort)
	add("advertised.host.name", advertises)
	add("advertised.port", advertises)
	if len(unused) > 0 {
		t.warnf("no effect: %s: listeners and advertised.listeners decide", strings.Join(unused, ", "))
	}
}

// controllerPort returns the port on which the other voters expect this node.
func (t *translation) controllerPort() string {
	for _, voter := range t.list("controller.quorum.voters") {
		id, address, _ := strings.Cut(voter, "@")
		if _, port, err := net.SplitHostPort(address); err == nil && id == t.get("node.id") {
			return port
		}
	}
	return cmp.Or(t.vars["CONTROLLER_PORT"], "9093")
}

// restoreListenerPrefixes repairs per-listener keys whose listener name has an underscore, which
// the variable mapping turns into a dot. The broker would otherwise ignore their settings.
func (t *translation) restoreListenerPrefixes() {
	for _, name := range t.listenerNames("listeners") {
		prefix := listenerPrefix(name)
		dotted := strings.ReplaceAll(prefix, "_", ".")
		for key, value := range maps.Clone(t.configs) {
			rest, ok := strings.CutPrefix(key, dotted)
			known, _, _ := config.ListConfig(rest)
			// With listeners A and A_SSL, listener.name.a.ssl.client.auth belongs to A.
			if ok && dotted != prefix && (known || strings.Contains(rest, "sasl.")) {
				delete(t.configs, key)
				t.configs[prefix+rest] = value
			}
		}
	}
}

func listenerPrefix(name string) string { return "listener.name." + strings.ToLower(name) + "." }

func (t *translation) listenerNames(key string) []string {
	var names []string
	for _, listener := range t.list(key) {
		name, _, _ := strings.Cut(listener, ":")
		names = append(names, strings.ToUpper(name))
	}
	return names
}

// listenersUsing returns the listeners whose security protocol includes layer, SSL or SASL. That
// covers the controller listeners that a broker only dials.
func (t *translation) listenersUsing(layer string) []string {
	protocols := map[string]string{}
	for _, entry := range t.list("listener.security.protocol.map") {
		name, protocol, _ := strings.Cut(strings.ToUpper(entry), ":")
		protocols[strings.TrimSpace(name)] = protocol
	}
	names := append(t.listenerNames("listeners"), t.listenerNames("controller.listener.names")...)
	return slices.DeleteFunc(names, func(name string) bool { return !strings.Contains(cmp.Or(protocols[name], name), layer) })
}
