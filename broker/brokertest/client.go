package brokertest

import (
	"context"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"sluice/broker/assembly"
	"sluice/broker/assembly/broker"
	"sluice/client/queue"
)

// connect sets the standing clients once there is a broker. They send nothing until a test uses them.
func (c *Cluster) connect() {
	if c.Kafka != nil || c.Addresses() == nil {
		return
	}
	c.Kafka = c.Client()
	c.Admin = kadm.NewClient(c.Kafka)
	c.Queues = queue.NewClient(c.Kafka)
}

// avoidStoppedNodes refreshes the standing clients' list of brokers if it has one that is not connected.
// They could otherwise spend all attempts of a request on it. They keep their producer ID, as an
// application's clients do.
func (c *Cluster) avoidStoppedNodes() {
	if c.Kafka == nil {
		return
	}
	brokers := slices.DeleteFunc(c.connected(), func(n *assembly.Node) bool { return !n.IsBroker() })
	if len(brokers) == 0 || len(c.Kafka.DiscoveredBrokers()) <= len(brokers) {
		return
	}
	c.Quiesce() // for the other brokers to learn of the stop
	ctx, cancel := context.WithTimeout(c.Context(), time.Second)
	defer cancel()
	request := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
	_, _ = request.RequestWith(ctx, c.Kafka) // the test may have injected a fault
}

// Disconnect closes all Kafka clients. The next start of a Separate cluster makes new standing ones.
func (c *Cluster) Disconnect() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, client := range c.clients {
		client.Close()
	}
	c.clients = nil
	c.Kafka, c.Admin, c.Queues = nil, nil, nil
}

// Addresses returns the client HOST:PORT of each broker.
func (c *Cluster) Addresses() (addresses []string) {
	for _, node := range c.Nodes {
		if node != nil && node.Address() != "" {
			addresses = append(addresses, node.Address())
		}
	}
	return addresses
}

// Client returns a client that logs in as the first of the config's Users, if there is one.
func (c *Cluster) Client(options ...kgo.Opt) *kgo.Client {
	c.Helper()
	if len(c.users) == 0 {
		return c.BareClient(options...)
	}
	return c.ClientAs(c.users[0].Name, options...)
}

// ClientAs returns a client that logs in as one of the config's Users.
func (c *Cluster) ClientAs(user string, options ...kgo.Opt) *kgo.Client {
	c.Helper()
	i := slices.IndexFunc(c.users, func(u broker.User) bool { return u.Name == user })
	if i < 0 {
		c.Fatalf("the config has no user %s", user)
	}
	return c.BareClient(append([]kgo.Opt{login(c.users[i])}, options...)...)
}

func login(u broker.User) kgo.Opt {
	return kgo.SASL(plain.Auth{User: u.Name, Pass: u.Password}.AsMechanism())
}

// BareClient returns a client that logs in only if its options say so. They can also replace the
// seed brokers and the dialer.
func (c *Cluster) BareClient(options ...kgo.Opt) *kgo.Client {
	c.Helper()
	client, err := kgo.NewClient(append(c.clientOptions(), options...)...)
	c.Must(err)
	c.Cleanup(client.Close)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clients = append(c.clients, client)
	return client
}

func (c *Cluster) clientOptions() []kgo.Opt {
	defaults := []kgo.Opt{kgo.SeedBrokers(c.Addresses()...), kgo.MetadataMinAge(100 * time.Millisecond)}
	if c.Network != nil {
		defaults = append(defaults, kgo.Dialer(c.Network.DialContext))
	}
	return append(defaults, c.ClientOptions...)
}

// HTTP returns a client for the admin port, the schema registry and the SQS endpoint. Each is off
// unless the config gives its address.
func (c *Cluster) HTTP() *http.Client {
	return &http.Client{Transport: &http.Transport{DialContext: c.dial, DisableKeepAlives: true}}
}

// Dial returns a connection to a listener.
func (c *Cluster) Dial(address string) net.Conn {
	c.Helper()
	conn, err := c.dial(c.Context(), "tcp", address)
	c.Must(err)
	c.Cleanup(func() { conn.Close() })
	return conn
}

func (c *Cluster) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if c.Network == nil {
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	return c.Network.DialContext(ctx, network, address)
}
