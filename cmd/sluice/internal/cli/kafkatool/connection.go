package kafkatool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/internal/oauth"
	"sluice/internal/properties"
)

const (
	defaultTimeout = time.Minute // Kafka's default.api.timeout.ms
	retryBackoff   = 250 * time.Millisecond
)

// connection holds the flags that say how to reach the cluster.
type connection struct {
	servers, file string
	overrides     []string
	timeout       time.Duration
}

// connectionFlags defines the flags, with the given one-letter forms if those are not empty.
func (in *invocation) connectionFlags(serverShort, fileShort string) *connection {
	c := &connection{timeout: defaultTimeout}
	in.flags.StringVarP(&c.servers, "bootstrap-server", serverShort, "", "brokers to connect to, `HOST:PORT,...`")
	in.flags.StringVarP(&c.file, "command-config", fileShort, "", "a `FILE` of client properties")
	in.flags.StringArrayVar(&c.overrides, "command-property", nil, "a client property, `KEY=VALUE`")
	return c
}

// override sets a property from a flag, if the flag was given.
func (c *connection) override(key, value string) {
	if value != "" {
		c.overrides = append(c.overrides, key+"="+value)
	}
}

// properties merges the file and the overrides.
func (c *connection) properties() (settings, error) {
	s := settings{}
	overrides, err := parsePairs(c.overrides)
	if err == nil && c.file != "" {
		s, err = properties.ReadFile(c.file)
	}
	if err != nil {
		return nil, err
	}
	maps.Copy(s, overrides)
	for key, value := range s {
		s[key] = strings.TrimSpace(value)
	}
	return s, nil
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

// skippedProperties are accepted because tools often share a properties file with an application.
var skippedProperties = []string{
	// These tune the Java client without changing a result.
	"request.timeout.ms", "retries", "retry.backoff.ms", "reconnect.backoff.ms", "reconnect.backoff.max.ms", "client.dns.lookup",
	"connections.max.idle.ms", "metadata.max.age.ms", "linger.ms", "batch.size", "buffer.memory", "session.timeout.ms",
	"heartbeat.interval.ms", "auto.commit.interval.ms", "max.poll.records", "max.poll.interval.ms", "fetch.min.bytes", "fetch.max.wait.ms",
	// Kafka's console tools override these.
	"key.serializer", "value.serializer", "key.deserializer", "value.deserializer",
	// The console producer and consumer take these before they connect.
	"acks", "compression.type", "partitioner.class", "group.id", "auto.offset.reset", "enable.auto.commit", "isolation.level",
}

// open waits until a broker responds. Init containers rely on Kafka's tools doing so.
func (c *connection) open(ctx context.Context, s settings, options ...kgo.Opt) (*connect.Client, error) {
	target := connect.Target{Source: "--bootstrap-server"}
	for server := range strings.FieldsSeq(strings.ReplaceAll(cmp.Or(c.servers, s.take("bootstrap.servers", "")), ",", " ")) {
		if _, address, hasScheme := strings.Cut(server, "://"); hasScheme {
			server = address
		}
		target.Seeds = append(target.Seeds, server)
	}
	if len(target.Seeds) == 0 {
		return nil, errors.New("--bootstrap-server is required")
	}
	timeoutMs, err := strconv.ParseUint(s.take("default.api.timeout.ms", fmt.Sprint(c.timeout.Milliseconds())), 10, 31)
	if err != nil {
		return nil, fmt.Errorf("default.api.timeout.ms: %w", err)
	}
	secure, err := takeSecurity(s, &target.Security)
	if err != nil {
		return nil, err
	}
	options = append(append(options, secure...), kgo.ClientID(s.take("client.id", "sluice")))
	maps.DeleteFunc(s, func(key, _ string) bool { return slices.Contains(skippedProperties, key) })
	if err := s.rejectRest(); err != nil {
		return nil, err
	}
	client, err := target.Client(time.Duration(timeoutMs)*time.Millisecond, options...)
	if err != nil {
		return nil, err
	}
	ctx, cancel := client.Bound(ctx)
	defer cancel()
	if err := retry(ctx, client.Ping); err != nil {
		client.Close()
		return nil, client.Explain(err)
	}
	return client, nil
}

// retry calls attempt until it succeeds, fails permanently or ctx ends. It returns the last error.
func retry(ctx context.Context, attempt func(context.Context) error) error {
	for {
		err := attempt(ctx)
		code, refused := errors.AsType[*kerr.Error](err)
		if err == nil || refused && !code.Retriable || isCertificateError(err) || errors.Is(err, oauth.ErrNoToken) {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(retryBackoff):
		}
	}
}

// withMessage prefers the broker's message to the generic text of an error code.
func withMessage(err error, message string) error {
	if err != nil && message != "" {
		return errors.New(message)
	}
	return err
}
