package serve

// `sluice serve --fixture` decides what the test fixtures of all languages share. A fixture passes its
// options as flags, reads one line of standard output, and shows whatever comes on standard error.
// It makes its calls over HTTP, or through fixture.Relay.

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"sluice/addon/fixture"
	"sluice/broker"
)

const anyLocalPort = "127.0.0.1:0"

func (f *serveFlags) addFixtureFlags(flags *pflag.FlagSet) {
	flags.BoolVar(&f.fixture, "fixture", false, "run for a test fixture: in memory, on free ports, with --stop-with-stdin, without KAFKA_*\nvariables, and logging only warnings; when ready, print the addresses as JSON")
	flags.StringArrayVar(&f.fixtureProperties, "fixture-property", nil, "like --set, but an unknown key gets only a warning")
	flags.Lookup("fixture-property").Hidden = true
}

// applyFixtureDefaults sets the flags that every test fixture needs, unless they are given.
func (f *serveFlags) applyFixtureDefaults(given func(flag string) bool) {
	f.withStdin = true
	if !given("data") {
		f.ephemeral = true
	}
	if !given("log-level") {
		f.logLevel = "warn"
	}
	if !given("admin") {
		f.admin = anyLocalPort
	}
}

// configureFixture completes a configuration, and returns the key of its fixture.
func (f serveFlags) configureFixture(c *broker.Config) string {
	// The variables of whoever runs the tests are meant for another broker.
	c.Environment = slices.DeleteFunc(c.Environment, func(v string) bool { return strings.HasPrefix(v, "KAFKA_") })
	properties := map[string]string{}
	maps.Copy(properties, c.Properties)
	for _, pair := range f.fixtureProperties {
		key, value, _ := strings.Cut(pair, "=")
		properties[strings.ToLower(key)] = value
	}
	c.Properties = properties
	isSet := func(key string) bool { return c.Overrides[key] != "" || properties[key] != "" }
	if !isSet("listeners") {
		c.Listen = cmp.Or(c.Listen, anyLocalPort)
	}
	if isSet("authorizer.class.name") && !isSet("super.users") {
		// ACLs would hide groups from the waits, which would then succeed early. No client can guess the name.
		properties["super.users"] = "User:fixture-" + rand.Text()
	}
	c.Log = c.Log.WithOptions(zap.WrapCore(func(core zapcore.Core) zapcore.Core { return levelForAll{core} }))
	return rand.Text()
}

// levelForAll applies the log level to the audit log too, which would show a test each of its changes.
type levelForAll struct{ zapcore.Core }

func (l levelForAll) With(fields []zap.Field) zapcore.Core { return levelForAll{l.Core.With(fields)} }

func (l levelForAll) Write(entry zapcore.Entry, fields []zap.Field) error {
	if !l.Enabled(entry.Level) {
		return nil
	}
	return l.Core.Write(entry, fields)
}

// announceFixture prints the line that a fixture waits for.
func announceFixture(w io.Writer, b running, key string) error {
	nodes := b.Nodes()
	admin := "http://" + nodes[0].AdminAddress()
	return json.NewEncoder(w).Encode(struct {
		BootstrapServers string `json:"bootstrap_servers"` // first, because the fixtures recognize the line by it
		Admin            string `json:"admin"`
		Owner            string `json:"owner"`
		SchemaRegistry   string `json:"schema_registry,omitempty"`
	}{strings.Join(b.Addresses(), ","), admin, ownerURL(b, key), nodes[0].SchemaRegistryURL()})
}

func ownerURL(b running, key string) string {
	return "http://" + b.Nodes()[0].AdminAddress() + "/" + key
}

func relayFixtureCalls(ctx context.Context, b running, key string, log *zap.Logger) {
	if err := fixture.Relay(ctx, ownerURL(b, key), os.Stdin, os.Stdout); err != nil {
		log.Error("failed to read a fixture's call from standard input", zap.Error(err))
	}
}
