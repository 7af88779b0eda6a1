package tests

import (
	"context"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker"
	"sluice/broker/memnet"
	"sluice/internal/addon/setup"
	"sluice/internal/addon/setup/provision"
	"sluice/internal/brokertest"
)

// A starting broker is in the metadata just before it accepts connections. For one that never does,
// the error still names the cause.
func TestApply_WaitsForABrokerToAcceptConnections(t *testing.T) {
	for delay, fails := range map[time.Duration]bool{5 * time.Second: false, time.Hour: true} {
		synctest.Test(t, func(t *testing.T) {
			network := new(memnet.Network)
			w := brokertest.Start(t, 3, broker.Config{Network: network, Listen: "localhost:9092"})
			opens := time.Now().Add(delay)
			kafka := w.Client(kgo.Dialer(func(ctx context.Context, kind, address string) (net.Conn, error) {
				if address == "localhost:9094" && time.Now().Before(opens) {
					return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
				}
				return network.DialContext(ctx, kind, address)
			}))
			file, err := setup.ReadFrom(strings.NewReader("topics: [{name: a, partitions: 3, values: [seed]}]"), "f")
			w.Must(err)

			plan, err := provision.Cluster{Kafka: kafka, Timeout: time.Minute}.Plan(t.Context(), file, provision.Options{})
			if err == nil {
				err = plan.Apply(t.Context(), func(provision.Step) {})
			}
			if fails {
				w.Contains(err, "refused")
			} else {
				w.Must(err)
			}
		})
	}
}
