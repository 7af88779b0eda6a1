package tests

// compat-tests/fixtures/tests has the cases that need no virtual time.

import (
	"encoding/base64"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

// fixtureCall returns the status and the body of the response.
func fixtureCall(c *brokertest.Cluster, path, body string) string {
	response, err := c.HTTP().Post("http://"+c.Nodes[0].AdminAddress()+path, "", strings.NewReader(body))
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(response.StatusCode, " ", strings.TrimSpace(string(text)))
}

func beginFixtureWait(c *brokertest.Cluster, body string) <-chan string {
	result := make(chan string, 1)
	go func() { result <- fixtureCall(c, "/key/wait", body) }()
	return result
}

func TestFixture_OnlyTheKeyReplacesALogin(t *testing.T) {
	t.Parallel()
	config := broker.Config{Admin: "localhost:0", Users: []broker.User{{Name: "app", Password: "test"}}}
	refuses := func(c *brokertest.Cluster, prefixes ...string) {
		for _, prefix := range prefixes {
			for path, body := range map[string]string{"/reset": "", "/wait": `{"until": "idle"}`} {
				if got := fixtureCall(c, prefix+path, body); !strings.HasPrefix(got, "40") {
					c.Errorf("%s%s: %s", prefix, path, got)
				}
			}
		}
	}
	brokertest.RunAsFixture(t, 1, config, func(c *brokertest.Cluster) {
		c.Equal(fixtureCall(c, "/key/reset", ""), "200 reset")
		c.Equal(fixtureCall(c, "/key/wait", `{"until": "idle"}`), "200 null")
		c.Contains(fixtureCall(c, "/reset", ""), "401")
		refuses(c, "", "/", "/ke", "/keys")
	})
	brokertest.RunWith(t, 1, config, func(c *brokertest.Cluster) { refuses(c, "", "/", "/key") })
}

func TestFixture_WaitOutlastsThePortsTimeoutsAndARestart(t *testing.T) {
	t.Parallel()
	brokertest.RunAsFixture(t, 1, broker.Config{}, func(c *brokertest.Cluster) {
		c.CreateTopic("orders", 1)
		c.Must(c.Controls.StopNode(c.Context(), 1))
		result := beginFixtureWait(c, `{"until": "records", "name": "orders", "records": 1, "timeout_ms": 1e18}`)
		c.Pass(2 * time.Minute)
		c.Must(c.Nodes[0].Controls().StartNode(c.Context(), 1))
		c.Pass(time.Second)
		c.RestartUnconverged(1)
		c.Equal(fixtureCall(c, "/key/send", `{"topic": "orders"}`), "200 null")
		c.Equal(<-result, "200 null")
	})
}

func TestFixture_LogsAWaitThatIsSlowOrAbandoned(t *testing.T) {
	t.Parallel()
	const line = "a test is still waiting"
	brokertest.RunAsFixture(t, 1, broker.Config{}, func(c *brokertest.Cluster) {
		c.Contains(<-beginFixtureWait(c, `{"until": "group", "name": "short", "timeout_ms": 1000}`), "after 1s, group short")
		c.Contains(<-beginFixtureWait(c, `{"until": "group", "name": "slow"}`), "after 15s, group slow")
		abandoned := beginFixtureWait(c, `{"until": "group", "name": "abandoned"}`)
		c.Pass(time.Second)
		c.Stop()
		c.Contains(<-abandoned, "has stopped during the wait")
		c.Pass(time.Minute) // for the wait's goroutine
		var logged []any
		for _, entry := range c.Logs.FilterMessage(line).All() {
			logged = append(logged, entry.ContextMap()["because"])
		}
		c.Equal(logged, "[group slow does not exist group abandoned does not exist]")
	})
}

func TestFixture_ReadsATransactionOnceItsCommitHasReturned(t *testing.T) {
	t.Parallel()
	brokertest.RunAsFixture(t, 3, broker.Config{}, func(c *brokertest.Cluster) {
		read := func() string { return fixtureCall(c, "/key/read", `{"topic": "orders"}`) }
		c.CreateTopic("orders", 1)
		c.Must(c.Begin("aborted", "orders").EndTransaction(c.Context(), kgo.TryAbort))
		c.Equal(read(), "200 []")
		open := c.Begin("committed", "orders")
		c.Equal(read(), "200 []")
		for _, n := range c.Nodes { // EndTxn waits a second for the markers
			c.Must(c.Controls.SlowFollower(c.Context(), n.NodeID(), 3*time.Second))
		}
		c.Must(open.EndTransaction(c.Context(), kgo.TryCommit))
		c.Equal(read(), `200 [{"partition":0,"offset":2,"key":null,"value":null,"headers":[]}]`)
	})
}

func TestFixture_LimitsOnRecords(t *testing.T) {
	t.Parallel()
	brokertest.RunAsFixture(t, 1, broker.Config{}, func(c *brokertest.Cluster) {
		send := func(mib int) string {
			return fixtureCall(c, "/key/send", `{"topic": "large", "value": "`+base64.StdEncoding.EncodeToString(make([]byte, mib<<20))+`"}`)
		}
		read := func() string { return fmt.Sprintf("%.100s", fixtureCall(c, "/key/read", `{"topic": "large"}`)) }
		c.CreateTopic("large", 1, "max.message.bytes=30000000")
		c.Equal(send(23), "200 null")
		c.Equal(send(8), "200 null")
		c.Contains(read(), "200 [")
		c.Equal(send(1), "200 null")
		c.Contains(read(), "the records exceed 32 MiB")
	})
}
