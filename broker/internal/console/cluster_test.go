package console_test

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"sluice/broker"
	"sluice/broker/memnet"
)

// cluster is nodes that share only a network, as separate processes do. It runs in a synctest bubble.
type cluster struct {
	*testing.T
	network *memnet.Network
	nodes   []*broker.Broker
	user    string
}

const jaas = `org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="secret" user_admin="secret" user_alice="secret";`

var secured = map[string]string{
	"listener.security.protocol.map": "BROKER:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT", "sasl.enabled.mechanisms": "PLAIN",
	"sasl.mechanism.inter.broker.protocol": "PLAIN", "sasl.mechanism.controller.protocol": "PLAIN",
	"listener.name.broker.plain.sasl.jaas.config": jaas, "listener.name.controller.plain.sasl.jaas.config": jaas,
	"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:admin",
}

// withCluster runs controller 0 and brokers 1 and 2.
func withCluster(t *testing.T, settings map[string]string, test func(cluster)) {
	configs := make([]broker.Config, 3)
	for id := range configs {
		overrides := map[string]string{
			"node.id": fmt.Sprint(id), "process.roles": "broker", "listeners": fmt.Sprintf("BROKER://localhost:%d", 1000+id),
			"controller.quorum.voters": "0@localhost:1000", "controller.listener.names": "CONTROLLER",
			"inter.broker.listener.name": "BROKER", "listener.security.protocol.map": "BROKER:PLAINTEXT,CONTROLLER:PLAINTEXT",
			"offsets.topic.num.partitions": "2", "transaction.state.log.num.partitions": "2", "share.coordinator.state.topic.num.partitions": "2",
		}
		if id == 0 {
			overrides["process.roles"], overrides["listeners"] = "controller", "CONTROLLER://localhost:1000"
		}
		maps.Copy(overrides, settings)
		if id == 0 {
			delete(overrides, "sluice.schema.registry.address")
		}
		configs[id] = broker.Config{Dev: true, Overrides: overrides, ClusterID: "MkU3OEVBNTcwNTJENDM2Qg"}
	}
	withNodes(t, configs, test)
}

func withNodes(t *testing.T, configs []broker.Config, test func(cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := cluster{T: t, network: new(memnet.Network)}
		for _, config := range configs {
			config.Ephemeral, config.Network, config.Admin = true, c.network, "localhost:0"
			node, err := broker.Start(t.Context(), config)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { node.Stop(context.Background()) })
			c.nodes = append(c.nodes, node)
		}
		settle()
		test(c)
	})
}

// withNodesInOneProcess runs nodes 1 to n as `sluice serve --nodes` does, with the test controls.
func withNodesInOneProcess(t *testing.T, n int, test func(cluster)) {
	synctest.Test(t, func(t *testing.T) {
		network := new(memnet.Network)
		config := broker.Config{Dev: true, Ephemeral: true, Network: network, Listen: "localhost:0", Admin: "localhost:0"}
		nodes, err := broker.StartCluster(t.Context(), config, n)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { nodes.Stop(context.Background()) })
		settle()
		test(cluster{T: t, network: network, nodes: nodes.Nodes()})
	})
}

// settle lets metadata and high watermarks reach every node.
func settle() { time.Sleep(time.Second) }

func (c cluster) as(user string) cluster {
	c.user = user
	return c
}

func (c cluster) kafka(options ...kgo.Opt) *kgo.Client {
	options = append(options, kgo.SeedBrokers(c.nodes[min(1, len(c.nodes)-1)].Address()), kgo.Dialer(c.network.DialContext))
	if c.user != "" {
		options = append(options, kgo.SASL(plain.Auth{User: c.user, Pass: "secret"}.AsMechanism()))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		c.Fatal(err)
	}
	c.Cleanup(client.Close)
	return client
}

// expect sends "METHOD ROUTE [BODY]" to a node, and checks the status and that the response contains
// each text, or lacks it if it starts with "!".
func (c cluster) expect(node int, line string, status int, texts ...string) {
	c.Helper()
	method, rest, _ := strings.Cut(line, " ")
	path, body, _ := strings.Cut(rest, " ")
	if path[0] != '/' {
		path = "/api/v1/console/" + path
	}
	request, _ := http.NewRequest(method, "http://"+c.nodes[node].AdminAddress()+path, strings.NewReader(body))
	if c.user != "" {
		request.SetBasicAuth(c.user, "secret")
	}
	response, err := (&http.Transport{DialContext: c.network.DialContext, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		c.Fatal(err)
	}
	defer response.Body.Close()
	got, _ := io.ReadAll(response.Body)
	if response.StatusCode != status {
		c.Errorf("%.200s: status %d, want %d: %s", line, response.StatusCode, status, got)
	}
	for _, text := range texts {
		if plain, absent := strings.CutPrefix(text, "!"); strings.Contains(string(got), plain) == absent {
			c.Errorf("%.200s: want %s in %s", line, text, got)
		}
	}
	if method != http.MethodGet {
		settle()
	}
}
