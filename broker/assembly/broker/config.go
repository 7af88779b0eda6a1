package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"strings"
	"time"

	"go.uber.org/zap"

	"sluice/broker/assembly/hooks"
	"sluice/broker/config"
	"sluice/broker/memnet"
	"sluice/broker/node"
	"sluice/broker/node/listener"
	"sluice/broker/security/authn"
)

// Config configures one node. With only Dev and Ephemeral set, it describes an in-memory broker on
// localhost:9092.
//
// In order of precedence, settings come from Overrides (including Listen and DataDir), Environment,
// Properties, the dev profile and Kafka's defaults.
type Config struct {
	// Dev selects the dev profile (docs/reference/profiles.md), which also formats an empty data directory.
	// Without it Kafka's defaults apply and the directories must be formatted.
	Dev bool
	// AutoFormat, without Dev, runs Kafka's defaults with no preparation: an empty data directory is
	// formatted, and the node defaults to node 1 with both roles.
	AutoFormat bool
	// KafkaVersion, with Dev, is the release of Apache Kafka whose APIs, features and configs clients get,
	// such as "3.9" (docs/guides/kafka-versions.md). It replaces sluice.kafka.version when it is not empty.
	KafkaVersion string
	// Properties are the settings of a server.properties.
	Properties map[string]string
	// Environment is read for KAFKA_ variables, as os.Environ returns it.
	Environment []string
	// Overrides are Kafka broker configs by key; an unknown key is refused.
	Overrides map[string]string

	// DataDir replaces log.dirs when it is not empty.
	DataDir string
	// DefaultDataDir is log.dirs with Dev or AutoFormat, if no other source sets a directory.
	DefaultDataDir string
	// ClusterID is used when an empty data directory is formatted at start. Empty generates one.
	ClusterID string
	// Ephemeral keeps everything in memory. Nothing is read from or written to a disk.
	Ephemeral bool
	// Listen (HOST:PORT) replaces the client listeners with one plaintext listener. Port 0 selects
	// a free port.
	Listen string
	// PublishedPort is the host port on which a container publishes the first client listener.
	// Unless advertised.listeners is set, clients that connect through it are given localhost and
	// this port. 0 means the listener's own port, and applies only inside a detected container.
	PublishedPort int
	// ForwardedPort is the near port of a tunnel, such as kubectl port-forward, to the first client
	// listener. If that is a wildcard listener, its loopback clients get this port. 0: no tunnel.
	ForwardedPort uint16
	// Users, with Dev, makes every client listener require SASL. The users log in by PLAIN or SCRAM,
	// and nodes log in to each other as the first.
	Users []User
	// Admin is the HOST:PORT of the admin HTTP server. Empty or "off" disables it.
	Admin string
	// AdminFallback selects a free port, instead of failing, when the port of Admin is in use.
	AdminFallback bool
	// SQS is the HOST:PORT on which the broker serves the Amazon SQS API (docs/guides/sqs.md). It
	// replaces sluice.sqs.address when it is not empty. Port 0 selects a free port.
	SQS string
	// SchemaRegistry is the HOST:PORT on which the broker serves the schema registry
	// (docs/guides/schemas.md). It replaces sluice.schema.registry.address when it is not empty. Port 0
	// selects a free port.
	SchemaRegistry string
	// Init is the path of a set-up file (docs/guides/setup-file.md), or of an ElasticMQ configuration
	// that ends in .conf. The broker applies it before it is ready, and again after each Reset. The
	// variables that it names are those of Environment.
	Init string

	// TieredStorage is the object store for tiered topics: s3://BUCKET/PREFIX or file:///DIR
	// (docs/operate/tiered-storage.md). It replaces sluice.tiered.storage when it is not empty.
	TieredStorage string
	// Drill is the tiered storage of another cluster, which may be running. The broker restores a staging
	// copy from it while it starts, and changes nothing there (docs/operate/restore.md).
	Drill string
	// DrillAt, unless it is zero, makes the staging copy that of the cluster at that time.
	DrillAt time.Time

	// Network, if set, replaces the system's network; listeners then need an explicit host such as
	// localhost. Together with Ephemeral it lets the broker run inside a testing/synctest bubble.
	Network *memnet.Network

	// Version is reported in the log, in metrics and on /version.
	Version string
	// Log receives the broker's log, which never includes record contents. May be nil.
	Log *zap.Logger
	// LogLevel is the level of Log. If set, clients can read and alter it as the logger "root" of
	// the BROKER_LOGGER resource.
	LogLevel *zap.AtomicLevel

	// Hooks are for the commands and tests of this module, and can change in any release.
	Hooks hooks.Hooks

	profile map[string]string       // overrides of the dev profile for a node of a Cluster
	nodes   int                     // in this process, for a node of a Cluster; otherwise 0
	bound   map[string]net.Listener // listeners bound in advance, by configured address
}

// User is an account of a development broker.
type User struct{ Name, Password string }

// NodeOptions merges and checks the settings, and describes the node without its add-ons. It is for this
// module's commands, and can change in any release.
func (c Config) NodeOptions() (node.Options, error) {
	c.Log = cmp.Or(c.Log, zap.NewNop())
	static, err := c.load()
	if err != nil {
		return node.Options{}, err
	}
	var users []authn.StaticUser
	for _, u := range c.Users {
		users = append(users, authn.StaticUser(u))
	}
	o := node.Options{
		Static: static, Dev: c.Dev, AutoFormat: c.AutoFormat, Ephemeral: c.Ephemeral, ClusterSize: c.nodes,
		ClusterID: c.ClusterID, Version: c.Version, Environ: c.Environment, Users: users,
		PublishedPort: c.PublishedPort, ForwardedPort: int(c.ForwardedPort), Log: c.Log, LogLevel: c.LogLevel,
		Listen: c.listen, Dial: c.dial(), MemoryNetwork: c.Network != nil,
	}
	c.Hooks.Apply(&o)
	return o, nil
}

// listen binds an address of the network that the broker is on.
func (c Config) listen(address string) (net.Listener, error) {
	if c.Network != nil {
		return c.Network.Listen(address)
	}
	return net.Listen("tcp", address)
}

// dial returns the dialer of the broker's network; nil means TCP.
func (c Config) dial() func(ctx context.Context, network, address string) (net.Conn, error) {
	if c.Network == nil {
		return nil
	}
	return c.Network.DialContext
}

// load merges the sources and checks them. Warnings go to the log.
func (c Config) load() (*config.Broker, error) {
	sources := config.Sources{Overrides: maps.Clone(c.Overrides), Flags: map[string]string{}, Env: config.FromEnv(c.Environment), File: c.Properties, Environ: c.Environment}
	if sources.Overrides == nil {
		sources.Overrides = map[string]string{}
	}
	if c.Dev || c.AutoFormat {
		sources.Profile = config.KafkaProfile()
		if c.Dev {
			sources.Profile = config.DevProfile()
		} else if setting(sources, "advertised.listeners") == "" {
			// Leaving the dev profile, which is meant to be safer, must not open the broker to the network.
			sources.Profile["listeners"] = config.DevProfile()["listeners"]
		}
		maps.Copy(sources.Profile, c.profile)
		if c.DefaultDataDir != "" {
			sources.Profile["log.dirs"] = c.DefaultDataDir
		}
	}
	if dir := cmp.Or(c.DataDir, c.DefaultDataDir); strings.Contains(dir, ",") {
		return nil, fmt.Errorf("the data directory %s has a comma in its name, which separates directories in log.dirs: choose another", dir)
	}
	if c.DataDir != "" {
		for _, key := range []string{"log.dirs", "log.dir"} {
			if _, given := sources.Overrides[key]; given {
				return nil, fmt.Errorf("both a data directory and %s are given: leave one of them out", key)
			}
		}
		sources.Overrides["log.dirs"], sources.Flags["log.dirs"] = c.DataDir, "--data"
	}
	if (c.Dev || c.AutoFormat) && !c.Ephemeral && c.DefaultDataDir == "" && setting(sources, "log.dirs") == "" && setting(sources, "log.dir") == "" {
		return nil, errors.New("no data directory is named, and no home directory is known that it could be in: name one, or keep everything in memory")
	}
	if c.Listen != "" {
		if _, given := sources.Overrides["listeners"]; given {
			return nil, errors.New("both a listen address and listeners are given: leave one of them out")
		}
		listeners, err := listener.ReplaceClients(func(key string) string { return setting(sources, key) }, c.Listen)
		if err != nil {
			return nil, err
		}
		sources.Overrides["listeners"], sources.Flags["listeners"] = listeners, "--listen"
	}
	for _, e := range endpoints {
		if address := *e.field(&c); address != "" {
			sources.Overrides[e.key] = address
			sources.Flags[e.key] = e.flag
		}
	}
	if c.TieredStorage != "" {
		sources.Overrides[config.TieredStorageKey] = c.TieredStorage
		sources.Flags[config.TieredStorageKey] = "--tiered-storage"
	}
	if c.KafkaVersion != "" {
		sources.Overrides[config.KafkaVersionKey] = c.KafkaVersion
		sources.Flags[config.KafkaVersionKey] = "--kafka-version"
	}
	if setting(sources, config.KafkaVersionKey) != "" && !c.Dev {
		return nil, errors.New("--kafka-version ($SLUICE_KAFKA_VERSION, " + config.KafkaVersionKey + ") is for the dev profile, " +
			"which a properties file or --profile kafka turns off: leave one of them out")
	}
	if c.Drill == "" && !c.DrillAt.IsZero() {
		return nil, errors.New("--at needs --drill; to restore a cluster to a time, run `sluice recover --at`")
	}
	if c.Drill != "" {
		if c.TieredStorage != "" && c.TieredStorage != c.Drill {
			return nil, errors.New("a drill has only the tiered storage that it reads: leave out --tiered-storage")
		}
		sources.Overrides[config.TieredStorageKey] = c.Drill
		sources.Flags[config.TieredStorageKey] = "--drill"
		sources.Overrides[config.TieredReadOnlyKey] = "true"
	}
	if c.PublishedPort < 0 || c.PublishedPort > 65535 {
		return nil, fmt.Errorf("published port %d: want one from 1 to 65535", c.PublishedPort)
	}
	if err := c.requireLogin(sources); err != nil {
		return nil, err
	}
	loaded, warnings, err := config.Load(sources)
	for _, w := range warnings {
		c.Log.Warn("configuration", zap.String("key", w.Key), zap.String("source", w.Source), zap.String("problem", w.Message))
	}
	if err == nil && loaded.KafkaVersion() != 0 {
		c.Log.Info("clients get the APIs, features and configs of another release", zap.Stringer("kafka_version", loaded.KafkaVersion()))
	}
	return loaded, err
}

// requireLogin applies Config.Users to the listeners.
func (c Config) requireLogin(sources config.Sources) error {
	switch {
	case len(c.Users) == 0:
		return nil
	case !c.Dev:
		return errors.New("--user is for the dev profile: configure SASL listeners, and create users with `sluice format --add-scram`")
	}
	return authn.RequireLogin(sources)
}

// setting returns the value of key from the source with the highest precedence, or "".
func setting(sources config.Sources, key string) string {
	for _, source := range []map[string]string{sources.Overrides, sources.Env, sources.File, sources.Profile} {
		if value, ok := source[key]; ok {
			return value
		}
	}
	return ""
}
