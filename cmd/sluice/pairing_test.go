package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/registry/schemas"
	"sluice/broker"
	"sluice/broker/brokertest"
	"sluice/cmd/sluice/internal/cli/adminport"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/command/schema"
	"sluice/cmd/sluice/internal/command/serve"
	"sluice/cmd/sluice/internal/standin/kafkatool"
	"sluice/cmd/sluice/internal/standin/redpanda"
)

func TestPairing_RefusesAnotherClustersRegistry(t *testing.T) {
	t.Setenv("SLUICE_CONTEXTS", "")
	var brokers [2]*broker.Broker
	for i := range brokers {
		brokers[i] = brokertest.StartOnLoopback(t, 1, broker.Config{SchemaRegistry: "127.0.0.1:0"}).Nodes[0]
	}
	for i, want := range []error{nil, schema.ErrOtherCluster} {
		options := schemas.Options{URL: brokers[0].SchemaRegistryURL()}
		probe, _ := schemas.New(options)
		options.Authorize = schema.CheckPairing(probe, &connect.Flags{Bootstrap: []string{brokers[i].Address()}, Timeout: time.Minute}, func(*http.Request) error { return nil })
		client, _ := schemas.New(options)
		if _, err := client.Subjects(t.Context()); !errors.Is(err, want) {
			t.Errorf("broker %d: got %v, want %v", i, err, want)
		}
	}
}

func TestCheckDefaults_RefusesTwoBrokers(t *testing.T) {
	t.Parallel()
	start := func() *broker.Broker {
		return brokertest.StartOnLoopback(t, 1, broker.Config{Admin: "127.0.0.1:0"}).Nodes[0]
	}
	a, b := start(), start()
	f := adminport.Flags{Timeout: time.Minute}
	for seed, allowed := range map[string]bool{a.Address(): true, b.Address(): false} {
		if err := f.CheckDefaults(t.Context(), connect.Target{Seeds: []string{seed}}, a.AdminAddress()); (err == nil) != allowed {
			t.Errorf("bootstrap server %s: %v", seed, err)
		}
	}
}

// The second broker is like a container that is published on another port than it listens on.
func TestCommands_NameAnAdvertisedAddressOfAnotherCluster(t *testing.T) {
	t.Parallel()
	for name, id := range map[string]string{"own IDs": "", "one ID": "5L6g3nShT-eMCtK--X86sw"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			expectMisrouted(t, id)
		})
	}
}

// A port forward has another address than the one that its broker advertises.
func TestCommands_UseAnAdvertisedAddressOfTheSameBroker(t *testing.T) {
	t.Parallel()
	b := brokertest.StartOnLoopback(t, 1, broker.Config{}).Nodes[0]
	_, port, _ := net.SplitHostPort(b.Address())
	forward := connect.Target{}
	toBroker := kgo.Dialer(func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, b.Address())
	})
	if forward.Elsewhere(t.Context(), time.Minute, "127.0.0.1:1", []string{"localhost:" + port}, toBroker) != "" {
		t.Error("the broker counts as another one")
	}
}

func expectMisrouted(t *testing.T, clusterID string) {
	first := brokertest.StartOnLoopback(t, 1, broker.Config{ClusterID: clusterID}).Nodes[0]
	_, firstPort, _ := net.SplitHostPort(first.Address())
	second := brokertest.StartOnLoopback(t, 1, broker.Config{
		ClusterID: clusterID, Overrides: map[string]string{"advertised.listeners": "PLAINTEXT://localhost:" + firstPort},
	}).Nodes[0]
	_, secondPort, _ := net.SplitHostPort(second.Address())
	for _, b := range []*broker.Broker{first, second} {
		if err := b.CreateTopic(t.Context(), broker.Topic{Name: "orders"}); err != nil {
			t.Fatal(err)
		}
	}
	if clusterID == "" { // among several brokers, only their own refusal shows it
		c, err := connect.Target{Seeds: []string{second.Address()}}.Client(3 * time.Second)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if _, err := c.Admin.DeleteTopic(t.Context(), "orders"); !strings.Contains(fmt.Sprint(c.Explain(err)), "another cluster") {
			t.Error(c.Explain(err))
		}
	}
	var complaint strings.Builder
	toolCode, _ := kafkatool.Run(t.Context(), []string{"kafka-topics", "--bootstrap-server", second.Address(), "--delete", "--topic", "orders"},
		kafkatool.Process{Out: io.Discard, Err: &complaint})
	rpkCode, _ := redpanda.RunRPK(t.Context(), []string{"rpk", "topic", "delete", "orders", "--brokers", second.Address()},
		redpanda.Process{Out: io.Discard, Err: &complaint, Getenv: func(string) string { return "" }, Local: serve.ReadRedpandaAddresses})
	if toolCode == 0 || rpkCode == 0 || strings.Count(complaint.String(), "another cluster") != 2 {
		t.Errorf("kafka-topics exits with %d, and rpk with %d: %s", toolCode, rpkCode, &complaint)
	}
	for _, command := range []string{"topic delete orders", "produce orders tea", "consume orders --until-end", "doctor"} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			var out strings.Builder
			root := newRootCommand()
			root.SetOut(&out)
			root.SetErr(io.Discard)
			root.SetArgs(append(strings.Fields(command), "-b", second.Address(), "--timeout", "3s"))
			err := root.ExecuteContext(t.Context())
			if said := fmt.Sprint(err, out.String()); err == nil || !strings.Contains(said, "another cluster") || !strings.Contains(said, "SLUICE_PUBLISHED_PORT="+secondPort) {
				t.Error(said)
			}
		})
	}
}
