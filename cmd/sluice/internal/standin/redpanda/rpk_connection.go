package redpanda

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/cmd/sluice/internal/cli/connect"
)

const timeout = 10 * time.Second // for a whole command, unless it watches

// option is a connection setting. It comes from its flag, from -X KEY=VALUE, from the variable
// RPK_KEY or from its older variable, in this order.
type option struct{ key, flag, variable string }

var options = []option{
	{"brokers", "brokers", "REDPANDA_BROKERS"},
	{"admin.hosts", "api-urls", "REDPANDA_API_ADMIN_ADDRS"},
	{"user", "user", "REDPANDA_SASL_USERNAME"},
	{"pass", "password", "REDPANDA_SASL_PASSWORD"},
	{"sasl.mechanism", "sasl-mechanism", "REDPANDA_SASL_MECHANISM"},
	{"tls.enabled", "tls-enabled", ""},
	{"tls.ca", "tls-truststore", "REDPANDA_TLS_TRUSTSTORE"},
	{"tls.cert", "tls-cert", "REDPANDA_TLS_CERT"},
	{"tls.key", "tls-key", "REDPANDA_TLS_KEY"},
	{"tls.insecure_skip_verify", "", ""},
	{"registry.hosts", "", ""},
	{"registry.tls.enabled", "", ""},
	{"registry.tls.ca", "", ""},
	{"registry.tls.cert", "", ""},
	{"registry.tls.key", "", ""},
	{"registry.tls.insecure_skip_verify", "", ""},
}

// wording turns the flags in the advice of package connect into rpk's.
var wording = strings.NewReplacer(
	"raise --timeout", "try again", "--tls-ca", "--tls-truststore", "the --tls flags", "the tls options",
	"--tls-cert", "--tls-cert", "--tls-key", "--tls-key", "--tls", "--tls-enabled", "--sasl-user", "--user",
)

// connection holds the value of each option by key.
type connection map[string]string

// parse adds the connection flags to the command's own, and parses all of them.
func (in *invocation) parse() (connection, error) {
	pairs := in.flags.StringArrayP("config-opt", "X", nil, "a connection setting, `KEY=VALUE`")
	in.flags.BoolP("verbose", "v", false, "no effect")
	flags := map[string]*string{}
	for _, o := range options {
		flags[o.key] = new(string)
		if o.flag != "" && in.flags.Lookup(o.flag) == nil { // else the command gives it another meaning
			in.flags.StringVar(flags[o.key], o.flag, "", "the same as -X "+o.key)
		}
	}
	in.flags.Lookup("tls-enabled").NoOptDefVal = "true"
	if err := in.flags.Parse(in.args); err != nil {
		return nil, fmt.Errorf("%w (this is Sluice's version of rpk; --help lists the supported flags)", err)
	}
	c := connection{}
	for _, pair := range *pairs {
		key, value, _ := strings.Cut(pair, "=")
		known := slices.ContainsFunc(options, func(o option) bool { return o.key == key })
		// No supported command uses a prompt.
		if !known && !strings.HasPrefix(key, "registry.") && !strings.HasPrefix(key, "globals.") {
			return nil, fmt.Errorf("-X %s is not supported", key)
		}
		c[key] = value
	}
	for _, o := range options {
		variable := "RPK_" + strings.ToUpper(strings.ReplaceAll(o.key, ".", "_"))
		c[o.key] = cmp.Or(*flags[o.key], c[o.key], in.Getenv(variable), in.Getenv(o.variable))
	}
	return c, nil
}

// parseNames is parse for a command that takes one or more names of a kind.
func (in *invocation) parseNames(kind string) (connection, error) {
	c, err := in.parse()
	if err == nil && in.flags.NArg() == 0 {
		return nil, fmt.Errorf("name at least one %s", kind)
	}
	return c, err
}

func (c connection) isOn(key string) (bool, error) {
	on, err := strconv.ParseBool(cmp.Or(c[key], "false"))
	if err != nil {
		return false, fmt.Errorf("-X %s: want true or false", key)
	}
	return on, nil
}

// splitHosts parses a list of [SCHEME://]HOST[:PORT].
func splitHosts(list, defaultPort string) (addresses []string) {
	for _, address := range strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' }) {
		if _, rest, hasScheme := strings.Cut(address, "://"); hasScheme {
			address = rest
		}
		if _, _, err := net.SplitHostPort(address); err != nil {
			address = net.JoinHostPort(strings.Trim(address, "[]"), defaultPort)
		}
		addresses = append(addresses, address)
	}
	return addresses
}

// adminAddress returns the admin port. As in rpk, it defaults to the host of the first broker.
func (in *invocation) adminAddress(c connection) string {
	const port = "9644"
	if hosts := splitHosts(c["admin.hosts"], port); len(hosts) > 0 {
		if strings.HasPrefix(c["admin.hosts"], "https://") {
			return "https://" + hosts[0]
		}
		return hosts[0]
	}
	if brokers := splitHosts(c["brokers"], port); len(brokers) > 0 {
		host, _, _ := net.SplitHostPort(brokers[0]) // empty if malformed, which the request reports
		return net.JoinHostPort(host, port)
	}
	return cmp.Or(in.Local().Admin, "127.0.0.1:"+port)
}

// useAdminHost is for a command that rpk sends to the admin port. Its script may name no broker.
func (c connection) useAdminHost() {
	if hosts := splitHosts(c["admin.hosts"], "0"); len(hosts) > 0 && c["brokers"] == "" {
		host, _, _ := net.SplitHostPort(hosts[0])                   // empty if malformed, which the request reports
		if host != "localhost" && !net.ParseIP(host).IsLoopback() { // where the broker's own port is known
			c["brokers"] = net.JoinHostPort(host, "9092")
		}
	}
}

// client returns a client that has not connected yet.
func (in *invocation) client(c connection, options ...kgo.Opt) (*connect.Client, error) {
	tls, tlsErr := c.isOn("tls.enabled")
	insecure, insecureErr := c.isOn("tls.insecure_skip_verify")
	if err := cmp.Or(tlsErr, insecureErr); err != nil {
		return nil, err
	}
	target := connect.Target{
		Seeds: splitHosts(cmp.Or(c["brokers"], in.Local().Kafka, "127.0.0.1"), "9092"), Source: "-X brokers",
		Security: connect.Security{
			TLS: tls || insecure || c["tls.ca"] != "" || c["tls.cert"] != "", Insecure: insecure,
			CA: c["tls.ca"], Cert: c["tls.cert"], Key: c["tls.key"], User: c["user"], Password: c["pass"],
		},
	}
	if c["user"] != "" {
		target.Security.Mechanism = strings.ToUpper(cmp.Or(c["sasl.mechanism"], "SCRAM-SHA-256"))
	}
	client, err := target.Client(timeout, options...)
	if err == nil {
		client.Wording = wording
	}
	return client, err
}

// connect returns a client once a broker has responded.
func (in *invocation) connect(ctx context.Context, c connection, options ...kgo.Opt) (*connect.Client, error) {
	client, err := in.client(c, options...)
	if err != nil {
		return nil, err
	}
	ctx, cancel := client.Bound(ctx)
	defer cancel()
	if err := client.Ping(ctx); err != nil {
		defer client.Close()
		return nil, client.Explain(err)
	}
	if err := client.CheckAdvertised(ctx); err != nil {
		client.Close()
		return nil, err
	}
	return client, nil
}

// withClient runs a command on a connected client, within the timeout.
func (in *invocation) withClient(ctx context.Context, c connection, run func(context.Context, *connect.Client) error) error {
	client, err := in.connect(ctx, c)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := client.Bound(ctx)
	defer cancel()
	return run(ctx, client)
}

// A sender sends each request on a connection of its own.
type sender struct {
	in *invocation
	c  connection
}

func (s sender) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	return s.in.request(ctx, s.c, request)
}

// request sends one request to the cluster.
func (in *invocation) request(ctx context.Context, c connection, request kmsg.Request) (kmsg.Response, error) {
	client, err := in.client(c)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	ctx, cancel := client.Bound(ctx)
	defer cancel()
	// Any broker serves these requests. A single seed gets them directly, because the address that
	// it advertises may be one for another network.
	var to kmsg.Requestor = client
	if seeds := client.SeedBrokers(); len(seeds) == 1 {
		to = seeds[0]
	}
	response, err := to.Request(ctx, request)
	if err != nil {
		return nil, client.Explain(err)
	}
	return response, nil
}
