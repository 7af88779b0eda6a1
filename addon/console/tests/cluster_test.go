package tests

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

// consoleWorld is a user of the consoles of a cluster in virtual time.
type consoleWorld struct {
	*brokertest.Cluster
	user string
}

// withCluster runs controller 0 and brokers 1 and 2, which share only a network. adjust may be nil.
func withCluster(t *testing.T, adjust func(*brokertest.Separate), test func(consoleWorld)) {
	synctest.Test(t, func(t *testing.T) {
		s := brokertest.NewSeparate(t, brokertest.Controller, brokertest.Broker, brokertest.Broker)
		for id := range s.Configs {
			s.Configs[id].Admin = "localhost:0"
		}
		if adjust != nil {
			adjust(s)
		}
		s.StartNodes()
		settle()
		test(consoleWorld{Cluster: s.Cluster})
	})
}

func secured(s *brokertest.Separate) { s.Secure("admin", "alice") }

// withNodes runs nodes 1 to n as `sluice serve --nodes` does, with the test controls.
func withNodes(t *testing.T, n int, config broker.Config, test func(consoleWorld)) {
	config.Admin = "localhost:0"
	brokertest.RunWith(t, n, config, func(c *brokertest.Cluster) {
		settle()
		test(consoleWorld{Cluster: c})
	})
}

// settle lets metadata and high watermarks reach every node.
func settle() { time.Sleep(time.Second) }

func (c consoleWorld) as(user string) consoleWorld {
	c.user = user
	return c
}

func (c consoleWorld) kafka(options ...kgo.Opt) *kgo.Client {
	if c.user == "" {
		return c.BareClient(options...)
	}
	return c.ClientAs(c.user, options...)
}

// expect sends "METHOD ROUTE [BODY]" to a node, and checks the status and that the response contains
// each text, or lacks it if it starts with "!".
func (c consoleWorld) expect(node int, line string, status int, texts ...string) {
	c.Helper()
	method, rest, _ := strings.Cut(line, " ")
	path, body, _ := strings.Cut(rest, " ")
	if path[0] != '/' {
		path = "/api/v1/console/" + path
	}
	request, _ := http.NewRequest(method, "http://"+c.Nodes[node].AdminAddress()+path, strings.NewReader(body))
	if c.user != "" {
		request.SetBasicAuth(c.user, "secret")
	}
	response, err := c.HTTP().Transport.RoundTrip(request)
	c.Must(err)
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
