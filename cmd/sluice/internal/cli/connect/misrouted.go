package connect

// A broker refuses a connection that was meant for another cluster or node (KIP-1242). kgo then starts
// again from the seeds, and reports only a dead connection or a timeout, so hooks note the address.

import (
	"context"
	"errors"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/cmd/sluice/internal/cli/exit"
)

// misrouting is a kgo.HookBrokerConnect. Its zero value is ready for use.
type misrouting struct {
	mu      sync.Mutex
	refused bool   // set by a refusal, and cleared when the hook learns of its connection
	address string // that leads to another broker; cleared by an accepted connection to it
}

func (m *misrouting) options() []kgo.Opt {
	return []kgo.Opt{kgo.WithHooks(m), kgo.OnRebootstrapRequired(func() ([]string, error) {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.refused = true
		return nil, kerr.RebootstrapRequired // kgo keeps its seeds
	})}
}

// OnBrokerConnect runs after the connection's first request, and so after a refusal.
func (m *misrouting) OnBrokerConnect(broker kgo.BrokerMetadata, _ time.Duration, conn net.Conn, err error) {
	if conn == nil || broker.NodeID < 0 { // a seed accepts any client
		return
	}
	address := net.JoinHostPort(broker.Host, strconv.Itoa(int(broker.Port)))
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case err != nil && m.refused:
		m.refused = false
		m.address = address
	case err == nil && m.address == address:
		m.address = ""
	}
}

// explainMisrouted returns nil unless an advertised address leads to another broker, and err can follow from that.
func (c *Client) explainMisrouted(err error) error {
	c.misrouting.mu.Lock()
	address := c.misrouting.address
	c.misrouting.mu.Unlock()
	follows := kgo.IsRetryableBrokerErr(err) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, kgo.ErrRecordTimeout) || errors.Is(err, kgo.ErrRecordRetries)
	if address == "" || !follows {
		return nil
	}
	return c.misrouted(c.Target.Seeds[0], address)
}

// CheckAdvertised keeps a command from changing another cluster that has the same IDs. It follows the
// first response. login has the options for a login that the target lacks.
func (c *Client) CheckAdvertised(ctx context.Context, login ...kgo.Opt) error {
	if len(c.SeedBrokers()) != 1 {
		return nil
	}
	cluster, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, c.SeedBrokers()[0])
	if err != nil {
		return nil //nolint:nilerr // the command's own requests report a broker that fails
	}
	var advertised []string
	for _, b := range cluster.Brokers {
		advertised = append(advertised, addressOf(b))
	}
	seed := c.dialled.lastReached()
	if address := c.Target.Elsewhere(ctx, c.timeout, seed, advertised, login...); address != "" {
		return c.misrouted(seed, address)
	}
	return nil
}

func (c *Client) misrouted(seed, address string) error {
	return exit.With(exit.Unreachable, c.advise("the cluster advertises %s, but that leads to another cluster or broker: %scorrect its advertised.listeners, or run `sluice doctor %s`",
		address, PublishedPortAdvice(seed, address), seed))
}

// PublishedPortAdvice is the start of the advice for a broker that was reached at asked, if it may be in a
// container that does not know its published port. Otherwise it is "".
func PublishedPortAdvice(asked, advertised string) string {
	_, askedPort, _ := net.SplitHostPort(asked)
	host, port, _ := net.SplitHostPort(advertised)
	if host != "localhost" || askedPort == "" || askedPort == port {
		return ""
	}
	return "if the broker runs in Sluice's image without advertised.listeners, give its container SLUICE_PUBLISHED_PORT=" + askedPort + "; otherwise "
}
