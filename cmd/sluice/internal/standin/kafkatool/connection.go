package kafkatool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/auth/kerberos"
	"sluice/internal/auth/oauth"
	"sluice/internal/retry"
)

const (
	defaultTimeout = time.Minute // Kafka's default.api.timeout.ms
	retryBackoff   = 250 * time.Millisecond
)

// propertyWording turns the flags in the advice of package connect into client properties.
var propertyWording = strings.NewReplacer(
	"raise --timeout", "raise default.api.timeout.ms", "--timeout", "default.api.timeout.ms",
	"--tls-cert FILE and --tls-key FILE", "ssl.keystore.location", "--tls-cert", "ssl.keystore.location",
	"--tls-ca FILE", "ssl.truststore.location", "the --tls flags", "the ssl.* properties", "--tls", "security.protocol",
	"--sasl-user", "sasl.jaas.config", "--sasl-mechanism", "sasl.mechanism", "with the same flags", "with the same settings",
)

// connection holds the flags that say how to reach the cluster.
type connection struct {
	in                         *invocation
	servers, controllers, file string
	overrides                  []string
	timeout                    time.Duration // unless default.api.timeout.ms is set
	secure                     []kgo.Opt     // the login that the properties ask for; set by configure
}

// connectionFlags defines the flags, with the given one-letter forms if those are not empty.
func (in *invocation) connectionFlags(serverShort, fileShort string) *connection {
	c := &connection{in: in, timeout: defaultTimeout}
	in.flags.StringVarP(&c.servers, "bootstrap-server", serverShort, "", "brokers to connect to, `HOST:PORT,...`")
	in.flags.StringVarP(&c.file, "command-config", fileShort, "", "a `FILE` of client properties")
	in.flags.StringArrayVar(&c.overrides, "command-property", nil, "a client property, `KEY=VALUE`")
	return c
}

// controllerFlag defines --bootstrap-controller for a tool that connects with quorum.
func (c *connection) controllerFlag(short string) {
	c.in.flags.StringVarP(&c.controllers, "bootstrap-controller", short, "", "controller listeners to connect to instead, `HOST:PORT,...`")
}

// override sets a property from a flag, if the flag was given.
func (c *connection) override(key, value string) {
	if value != "" {
		c.overrides = append(c.overrides, key+"="+value)
	}
}

// properties merges the file and the overrides. The result is never nil.
func (c *connection) properties() (settings, error) {
	s, err := readSettings(c.file, c.overrides)
	for key, value := range s {
		s[key] = strings.TrimSpace(value)
	}
	return s, err
}

// admin connects and calls run with a deadline.
func (c *connection) admin(ctx context.Context, run func(context.Context, *connect.Client) error) error {
	s, err := c.properties()
	if err != nil {
		return err
	}
	client, err := c.open(ctx, s)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := client.Bound(ctx)
	defer cancel()
	return run(ctx, client)
}

// quorum is admin for requests that a controller serves too.
func (c *connection) quorum(ctx context.Context, run func(context.Context, connect.VoterClient) error) error {
	if c.controllers == "" {
		return c.admin(ctx, func(ctx context.Context, client *connect.Client) error {
			return run(ctx, connect.VotersThrough(client))
		})
	}
	s, fileErr := c.properties()
	_, flagErr := c.in.oneOf("bootstrap-server", "bootstrap-controller")
	target := connect.Target{Seeds: splitServers(c.controllers), Source: "--bootstrap-controller"}
	opener, settingsErr := c.configure(s, &target)
	if err := cmp.Or(fileErr, flagErr, settingsErr); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	var client connect.VoterClient
	if err := untilAnswered(ctx, func(ctx context.Context) (err error) {
		client, err = connect.DirectController(ctx, target, opener)
		return err
	}); err != nil {
		return err
	}
	defer client.Close()
	return run(ctx, client)
}

// endpointType returns the kind of node that DescribeCluster must ask for.
func (c *connection) endpointType() int8 {
	if c.controllers != "" {
		return connect.ControllerEndpoints
	}
	return brokerEndpoints
}

// open waits until a broker responds. Init containers rely on Kafka's tools doing so.
func (c *connection) open(ctx context.Context, s settings, options ...kgo.Opt) (*connect.Client, error) {
	target := connect.Target{Seeds: splitServers(cmp.Or(c.servers, s.take("bootstrap.servers", ""))), Source: "--bootstrap-server"}
	opener, err := c.configure(s, &target, options...)
	if err != nil {
		return nil, err
	}
	client, err := opener(target)
	if err != nil {
		return nil, err
	}
	ctx, cancel := client.Bound(ctx)
	defer cancel()
	if err := untilAnswered(ctx, c.pingWithAdvice(client)); err != nil {
		client.Close()
		return nil, client.Explain(err)
	}
	if err := client.CheckAdvertised(ctx, c.secure...); err != nil {
		client.Close()
		return nil, err
	}
	return client, nil
}

// pingWithAdvice explains the first closed connection at once, because a missing login is the usual cause.
// The tool must still wait: a container's published port also closes connections until its broker is up.
func (c *connection) pingWithAdvice(client *connect.Client) func(context.Context) error {
	advised := false
	return func(ctx context.Context) error {
		err := client.Ping(ctx)
		if errors.Is(err, io.EOF) && !advised {
			advised = true
			fmt.Fprintf(c.in.Err, "%s: retrying for up to %v: %v\n", c.in.flags.Name(), c.timeout, output.CleanLines(fmt.Sprint(client.Explain(err))))
		}
		return err
	}
}

func splitServers(list string) (servers []string) {
	for _, server := range splitList(list) {
		if _, address, hasScheme := strings.Cut(server, "://"); hasScheme {
			server = address
		}
		servers = append(servers, server)
	}
	return servers
}

// configure consumes the properties of every kind of client, and completes the target.
func (c *connection) configure(s settings, target *connect.Target, options ...kgo.Opt) (connect.Opener, error) {
	if len(target.Seeds) == 0 {
		return nil, errors.New(target.Source + " is required")
	}
	if err := checkClasses(s); err != nil {
		return nil, err
	}
	timeoutMs, timeoutErr := s.takeCount("default.api.timeout.ms", c.timeout.Milliseconds())
	secure, securityErr := takeSecurity(s, c.in.Environ, &target.Security)
	if err := cmp.Or(timeoutErr, securityErr); err != nil {
		return nil, err
	}
	c.timeout, c.secure = milliseconds(timeoutMs), secure
	options = append(slices.Concat(options, secure), kgo.ClientID(s.take("client.id", "sluice")))
	// The other properties tune the Java client, or belong to an application that shares the file.
	maps.DeleteFunc(s, func(key, _ string) bool { return !isUnknownSecurityProperty(key) })
	c.in.warnIgnored(s)
	return func(target connect.Target) (*connect.Client, error) {
		client, err := target.Client(c.timeout, options...)
		if err == nil {
			client.Wording = propertyWording
		}
		return client, err
	}, nil
}

// untilAnswered calls attempt until it succeeds, fails permanently or ctx ends. It returns the last error,
// unless the end of ctx has cut that attempt short: its timeout would hide why the others have failed.
func untilAnswered(ctx context.Context, attempt func(context.Context) error) error {
	var last error
	return retry.Every(retryBackoff).Do(ctx, mayPass, func() error {
		err := attempt(ctx)
		// A socket has its own timer for the deadline, which can fire before that of ctx.
		deadline, bounded := ctx.Deadline()
		cutShort := ctx.Err() != nil || bounded && !time.Now().Before(deadline)
		if err == nil || last == nil || !cutShort {
			last = err
		}
		return last
	})
}

func mayPass(err error) bool {
	code, refused := errors.AsType[*kerr.Error](err)
	permanent := refused && !code.Retriable || isCertificateError(err) || errors.Is(err, oauth.ErrNoToken) ||
		errors.Is(err, kerberos.ErrNoTicket) || exit.Code(err) == exit.Usage
	return !permanent
}

// withMessage prefers the broker's message to the generic text of an error code.
func withMessage(err error, message string) error {
	if err != nil && message != "" {
		return errors.New(message)
	}
	return err
}
