package tests

import (
	"context"
	"maps"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sluice/broker/brokertest"
	"sluice/broker/security/ssl"
)

const unreachableLine = "cannot reach another node"

func TestUnreachable_ControllerIsExplained(t *testing.T) {
	t.Parallel()
	const protocols, voters = "listener.security.protocol.map", "controller.quorum.voters"
	const wrongLogin = `org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="wrong";`
	for name, test := range map[string]struct {
		mistake map[string]string
		want    string
		lines   string // the addresses of the lines unreachableLine
	}{
		"closed port":     {map[string]string{voters: "0@node0:1"}, "connection refused", "node0:1"},
		"wrong password":  {map[string]string{"listener.name.controller.plain.sasl.jaas.config": wrongLogin}, "PLAIN login to node0:9093", "node0:9093"},
		"no login":        {map[string]string{protocols: "BROKER:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT"}, "the same security protocol", "node0:9093"},
		"a broker's port": {map[string]string{voters: "0@node0:9092"}, "the peer is not a controller", ""},
		"a broker's port, for a voter": {map[string]string{
			voters: "0@node0:9092,1@node1:9093", "process.roles": brokertest.Combined, "listeners": "BROKER://node1:9092,CONTROLLER://node1:9093",
		}, "api:Vote error:the peer is not a controller", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c := brokertest.NewSeparate(t, brokertest.Combined, brokertest.Broker)
				c.Secure("admin")
				c.Configure(map[string]string{"controller.quorum.retry.backoff.ms": "500"})
				maps.Copy(c.Config(1).Properties, test.mistake)
				c.StartNodes(0)
				c.Launch(1)
				c.Pass(15 * time.Second)
				c.Contains(c.Warnings(), test.want)
				c.Logged(unreachableLine, "address", test.lines)
			})
		})
	}
}

func TestUnreachable_LeaderBehindAFirewallIsExplained(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := brokertest.NewSeparate(t, brokertest.Combined, brokertest.Broker)
		c.Configure(map[string]string{"sluice.failover.timeout.ms": "0"}) // or that leader is fenced, with another line
		c.Route = func(dial ssl.Dialer) ssl.Dialer {
			return func(ctx context.Context, network, address string) (net.Conn, error) {
				if address == brokertest.BrokerAddress(0) {
					<-ctx.Done()
				}
				return dial(ctx, network, address)
			}
		}
		c.StartNodes(0, 1)
		c.CreateAssigned("t", [][]int32{{0, 1}})
		c.Pass(15 * time.Second)
		c.Logged(unreachableLine, "address", brokertest.BrokerAddress(0))
	})
}

func TestUnreachable_StartsAndRestartsAreQuiet(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := brokertest.NewOnDisks(t, brokertest.NewDisks(3), 3)
		c.Launch(1)
		c.Pass(5 * time.Second)
		c.StartNodes(1, 2, 3)
		c.CreateAssigned("t", [][]int32{{1, 2, 3}, {2, 3, 1}, {3, 1, 2}})
		for _, id := range c.IDs() {
			c.StopNode(id)
			c.Pass(5 * time.Second)
			c.StartNodes(id)
		}
		c.Logged(unreachableLine, "address", "")
		c.Logged("quorum request failed", "error", "")
	})
}

// A spiedConn counts the bytes written to it.
type spiedConn struct {
	net.Conn
	written *atomic.Int64
}

func (s spiedConn) Write(b []byte) (int, error) {
	s.written.Add(int64(len(b)))
	return s.Conn.Write(b)
}

// A login with the controllers' credentials would fail on a client listener, and look like an attack.
func TestProbe_SendsNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := brokertest.NewSeparate(t, brokertest.Controller, brokertest.Broker)
		c.Secure("admin")
		c.Config(1).Properties["broker.heartbeat.interval.ms"] = "4000" // late, for the controller
		var probes, written atomic.Int64
		c.Route = func(dial ssl.Dialer) ssl.Dialer {
			return func(ctx context.Context, network, address string) (net.Conn, error) {
				conn, err := dial(ctx, network, address)
				if err != nil || address != brokertest.BrokerAddress(1) {
					return conn, err
				}
				probes.Add(1)
				return spiedConn{conn, &written}, nil
			}
		}
		c.StartNodes(0, 1)
		c.Eventually("a probe", func() bool { return probes.Load() > 0 })
		c.Equal(written.Load(), "0")
	})
}
