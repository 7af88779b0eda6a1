package serve

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"go.uber.org/zap"

	"sluice/broker/assembly/broker"
	"sluice/cmd/sluice/internal/standin/redpanda"
	"sluice/internal/textfile"
	"sluice/protocol/uuid"
)

const (
	// redpandaHome exists in the image, and on a host where Redpanda was installed.
	redpandaHome = "/var/lib/redpanda"
	// redpandaAddresses tells rpk where `redpanda start` listens: "KAFKA ADMIN REGISTRY". Redpanda's rpk
	// rewrites redpanda.yaml for that, which would change a file that the user has mounted.
	redpandaAddresses = redpandaHome + "/sluice-addresses"

	maxRedpandaFileBytes = 1 << 20
	proxyTimeout         = 10 * time.Second
)

// StartRedpanda runs serve with the settings of `redpanda start`.
func StartRedpanda(ctx context.Context, args []string) error {
	hostname, _ := os.Hostname() // only for recognising this node among the seeds
	settings, err := redpanda.Translate(redpanda.Start{
		Args: args, Environ: os.Environ(), Hostname: hostname,
		ReadFile: func(name string) ([]byte, error) { return textfile.ReadFile(name, maxRedpandaFileBytes) },
	})
	if err != nil {
		return err
	}
	dir, err := redpandaDataDir(settings.DataDir)
	if err != nil {
		return err
	}
	cmd := newServeCommandWith(serveFlags{redpanda: &settings})
	cmd.SetArgs([]string{"--data", dir, "--admin", settings.Admin, "--log-level", settings.LogLevel})
	return cmd.ExecuteContext(ctx)
}

// redpandaDataDir returns the log directory. It is never serve's default, whose node id differs.
func redpandaDataDir(named string) (string, error) {
	dir := cmp.Or(named, redpandaHome+"/data")
	if _, err := os.Stat(redpandaHome); err != nil && named == "" {
		if DefaultDataDir() == "" {
			return "", errors.New("no home directory is known: name a data directory with --set redpanda.data_directory=DIR")
		}
		dir = DefaultDataDir() + "-redpanda"
	}
	if _, err := os.Stat(filepath.Join(dir, "redpanda", "controller")); err == nil {
		return "", fmt.Errorf("%s holds Redpanda's data, whose format Sluice cannot read: use an empty volume", dir)
	}
	return dir, nil
}

// configureRedpanda is configure for `redpanda start`.
func (f serveFlags) configureRedpanda(log *zap.Logger) (broker.Config, error) {
	for _, warning := range f.redpanda.Warnings {
		log.Warn("Redpanda settings", zap.String("problem", warning))
	}
	c, err := f.brokerConfig(log)
	if err != nil {
		return c, err
	}
	maps.Copy(c.Overrides, f.redpanda.Configs)
	if len(f.redpanda.SCRAM) > 0 {
		err = formatOnce(c, f.redpanda.SCRAM)
	}
	return c, err
}

// formatOnce gives a new data directory its first credentials.
func formatOnce(c broker.Config, scram []string) error {
	if _, err := os.Stat(filepath.Join(c.DataDir, "meta.properties")); err == nil {
		return nil
	}
	c.Log = nil // the start logs the same warnings
	id, err := uuid.New(rand.Reader)
	if err != nil {
		return err
	}
	_, err = broker.Format(c, broker.Formatting{ClusterID: id.String(), SCRAM: scram})
	return err
}

// finishRedpandaStart prints the lines that test libraries wait for. They come last, because the
// libraries then use rpk and the ports at once.
func finishRedpandaStart(ctx context.Context, b *broker.Broker, settings *redpanda.Settings, log *zap.Logger) {
	if err := os.WriteFile(redpandaAddresses, []byte(settings.Client+" "+b.AdminAddress()+" "+settings.Registry+"\n"), 0o600); err != nil {
		log.Debug("failed to record the addresses; rpk will use the default ports", zap.Error(err))
	}
	for _, address := range settings.Proxy {
		if err := refuseProxyRequests(ctx, address); err != nil {
			log.Warn("failed to listen on the HTTP proxy's address", zap.Error(err))
		}
	}
	fmt.Println("[for Testcontainers] Started Kafka API server listening at", settings.Configs["listeners"])
	fmt.Println("[for Testcontainers] Successfully started Redpanda!")
}

// refuseProxyRequests tells the proxy's clients that there is none, until ctx ends. Testcontainers
// for Go also waits for this port.
func refuseProxyRequests(ctx context.Context, address string) error {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return err
	}
	server := &http.Server{ReadTimeout: proxyTimeout, WriteTimeout: proxyTimeout, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "This is Sluice, which has no HTTP proxy: use a Kafka client.", http.StatusNotImplemented)
	})}
	context.AfterFunc(ctx, func() { _ = server.Close() })
	go func() { _ = server.Serve(listener) }() // ends with Close
	return nil
}

func ReadRedpandaAddresses() redpanda.Addresses {
	text, _ := os.ReadFile(redpandaAddresses) // without the file, rpk's defaults apply
	fields := append(strings.Split(strings.TrimSpace(string(text)), " "), "", "")
	return redpanda.Addresses{Kafka: fields[0], Admin: fields[1], Registry: fields[2]}
}
