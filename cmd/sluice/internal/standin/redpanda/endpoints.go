package redpanda

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// Redpanda's default ports.
const (
	kafkaPort    = 9092
	adminPort    = 9644
	registryPort = 8081
	proxyPort    = 8082
	rpcPort      = 33145
)

// endpoint is an address as redpanda.yaml writes it.
type endpoint struct {
	Name    string `yaml:"name"`
	Address string `yaml:"address"`
	Port    uint16 `yaml:"port"` // 0 selects the API's default
	Login   string `yaml:"authentication_method"`
	// Host is the address of a seed, in the older of its two forms.
	Host   *endpoint `yaml:"host"`
	NodeID any       `yaml:"node_id"` // of a seed, in old files; unused
}

func (e endpoint) hostPort() string { return net.JoinHostPort(e.Address, strconv.Itoa(int(e.Port))) }

func (e endpoint) isWildcard() bool {
	ip, err := netip.ParseAddr(e.Address)
	return e.Address == "" || err == nil && ip.IsUnspecified()
}

// listenerName returns the name of the endpoint's Kafka listener.
func (e endpoint) listenerName() string { return strings.ToUpper(cmp.Or(e.Name, "PLAINTEXT")) }

// parseEndpoints parses a flag's list of [NAME://]HOST[:PORT][|METHOD].
func parseEndpoints(list string) (endpoints []endpoint, err error) {
	for item := range strings.SplitSeq(list, ",") {
		item = strings.Trim(item, " \t\n\"'")
		if item == "" {
			continue
		}
		var e endpoint
		e.Address, e.Login, _ = strings.Cut(item, "|")
		if name, rest, named := strings.Cut(e.Address, "://"); named {
			e.Name = name
			e.Address = rest
		}
		if strings.LastIndex(e.Address, ":") > strings.LastIndex(e.Address, "]") {
			host, text, splitErr := net.SplitHostPort(e.Address)
			port, portErr := strconv.ParseUint(text, 10, 16)
			if splitErr != nil || portErr != nil || port == 0 {
				return nil, fmt.Errorf("%q: want [NAME://]HOST[:PORT], with a port from 1 to 65535", item)
			}
			e.Address = host
			e.Port = uint16(port)
		}
		e.Address = strings.Trim(e.Address, "[]")
		endpoints = append(endpoints, e)
	}
	return endpoints, nil
}

// replaceEndpoints sets a property from a flag. Redpanda then drops the logins of the endpoints in
// the file without a word, which would leave a listener open.
func (t *translation) replaceEndpoints(path, list string) error {
	replaced, takeErr := takeList[endpoint](t, path)
	endpoints, parseErr := parseEndpoints(list)
	if err := cmp.Or(takeErr, parseErr); err != nil {
		return err
	}
	if slices.ContainsFunc(replaced, func(e endpoint) bool { return e.Login != "" && e.Login != "none" }) &&
		slices.ContainsFunc(endpoints, func(e endpoint) bool { return e.Login == "" }) {
		return fmt.Errorf("this would drop the authentication_method in %s: end each address with one, as in HOST:PORT|sasl", path)
	}
	t.properties[path] = endpoints
	return nil
}

// takeEndpoints takes a property's endpoints, with the default port where they have none.
func (t *translation) takeEndpoints(path string, defaultPort uint16) ([]endpoint, error) {
	endpoints, err := takeList[endpoint](t, path)
	for i, e := range endpoints {
		if e.Host != nil {
			e = *e.Host
		}
		e.Port = cmp.Or(e.Port, defaultPort)
		endpoints[i] = e
	}
	return endpoints, err
}

// takeBound is takeEndpoints for an API that listens on all interfaces by default.
func (t *translation) takeBound(path string, defaultPort uint16) ([]endpoint, error) {
	endpoints, err := t.takeEndpoints(path, defaultPort)
	if len(endpoints) == 0 {
		endpoints = []endpoint{{Address: "0.0.0.0", Port: defaultPort}}
	}
	return endpoints, err
}

// rejectSeeds refuses a node that expects others. Started alone, each would look healthy and hold
// different records.
func (t *translation) rejectSeeds() error {
	seeds, seedsErr := t.takeEndpoints("redpanda.seed_servers", rpcPort)
	bound, boundErr := t.takeBound("redpanda.rpc_server", rpcPort)
	advertised, advertisedErr := t.takeEndpoints("redpanda.advertised_rpc_api", rpcPort)
	if err := errors.Join(seedsErr, boundErr, advertisedErr); err != nil {
		return err
	}
	own := slices.Concat(bound, advertised)
	for _, host := range []string{t.start.Hostname, "localhost", "127.0.0.1"} {
		own = append(own, endpoint{Address: host, Port: bound[0].Port})
	}
	for _, seed := range seeds {
		if !slices.ContainsFunc(own, func(e endpoint) bool { return strings.EqualFold(e.hostPort(), seed.hostPort()) }) {
			return fmt.Errorf("the seed %s is another node, and `redpanda start` runs only a single one: keep one service without "+
				"--seeds, or form a cluster with KAFKA_CONTROLLER_QUORUM_VOTERS as in examples/cluster/compose.yaml", seed.hostPort())
		}
	}
	return nil
}

func (t *translation) configureListeners() error {
	bound, boundErr := t.takeBound("redpanda.kafka_api", kafkaPort)
	advertised, advertisedErr := t.takeEndpoints("redpanda.advertised_kafka_api", kafkaPort)
	if err := errors.Join(boundErr, advertisedErr); err != nil {
		return err
	}
	if len(bound) == 1 && len(advertised) == 1 {
		advertised[0].Name = bound[0].Name // files often name only one of the two
	}
	var listeners, addresses []string
	for _, l := range bound {
		listeners = append(listeners, l.listenerName()+"://"+l.hostPort())
		if !slices.ContainsFunc(advertised, func(a endpoint) bool { return a.listenerName() == l.listenerName() }) {
			advertised = append(advertised, l)
		}
	}
	for _, a := range advertised {
		if !slices.ContainsFunc(bound, func(l endpoint) bool { return l.listenerName() == a.listenerName() }) {
			t.warnf("the advertised address %s is ignored: --kafka-addr has no listener named %q", a.hostPort(), a.Name)
			continue
		}
		if a.isWildcard() {
			a.Address = "" // each client gets an address that it can reach
		}
		addresses = append(addresses, a.listenerName()+"://"+a.hostPort())
	}
	t.listeners = bound
	t.Configs["listeners"] = strings.Join(listeners, ",")
	t.Configs["inter.broker.listener.name"] = bound[0].listenerName()
	// Without the config, the broker also tells clients behind a published port from the others.
	if slices.ContainsFunc(advertised, func(a endpoint) bool { return !slices.Contains(bound, a) || !a.isWildcard() }) {
		t.Configs["advertised.listeners"] = strings.Join(addresses, ",")
	}
	t.Client = dialable(bound[0])
	return nil
}

func dialable(e endpoint) string {
	if e.isWildcard() {
		e.Address = "127.0.0.1"
	}
	return e.hostPort()
}

func (t *translation) configureAdmin() error {
	endpoints, err := t.takeBound("redpanda.admin", adminPort)
	if err != nil {
		return err
	}
	t.Admin = endpoints[0].hostPort()
	if len(endpoints) > 1 {
		t.warnf("redpanda.admin: only the first address, %s, is served", t.Admin)
	}
	var needsLogin bool
	if err := t.take("redpanda.admin_api_require_auth", &needsLogin); err != nil {
		return err
	}
	if needsLogin {
		return t.requireWebLogins("redpanda.admin_api_require_auth")
	}
	return nil
}

func (t *translation) configureRegistry() error {
	const path = "schema_registry.schema_registry_api"
	endpoints, err := t.takeBound(path, registryPort)
	if err != nil {
		return err
	}
	var addresses []string
	for _, e := range endpoints {
		addresses = append(addresses, e.hostPort())
		t.Registry = dialable(endpoints[0])
		switch e.Login {
		case "", "none":
		case "http_basic":
			if err := t.requireWebLogins(path + " with http_basic"); err != nil {
				return err
			}
		default:
			return fmt.Errorf("%s: authentication_method must be none or http_basic", path)
		}
	}
	t.Configs["sluice.schema.registry.address"] = strings.Join(addresses, ",")
	return nil
}

func (t *translation) configureProxy() error {
	endpoints, err := t.takeEndpoints("pandaproxy.pandaproxy_api", proxyPort)
	for _, e := range endpoints {
		t.Proxy = append(t.Proxy, e.hostPort())
	}
	if len(t.Proxy) > 0 {
		t.warnf("Sluice has no HTTP proxy (pandaproxy): requests to %s get the status 501", strings.Join(t.Proxy, " and "))
	}
	return err
}
