package schema

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"sluice/addon/registry/schemas"
	"sluice/broker"
	"sluice/broker/brokertest"
	"sluice/cmd/sluice/internal/cli/connect"
)

func TestPairing_RefusesAnotherClustersRegistry(t *testing.T) {
	t.Setenv("SLUICE_CONTEXTS", "")
	var brokers [2]*broker.Broker
	for i := range brokers {
		brokers[i] = brokertest.StartOnLoopback(t, 1, broker.Config{SchemaRegistry: "127.0.0.1:0"}).Nodes[0]
	}
	for i, want := range []error{nil, ErrOtherCluster} {
		options := schemas.Options{URL: brokers[0].SchemaRegistryURL()}
		probe, _ := schemas.New(options)
		options.Authorize = checkPairing(probe, &connect.Flags{Bootstrap: []string{brokers[i].Address()}, Timeout: time.Minute}, func(*http.Request) error { return nil })
		client, _ := schemas.New(options)
		if _, err := client.Subjects(t.Context()); !errors.Is(err, want) {
			t.Errorf("broker %d: got %v, want %v", i, err, want)
		}
	}
}
