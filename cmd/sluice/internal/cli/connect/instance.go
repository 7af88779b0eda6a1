package connect

// This file finds out which process is behind an address.

import (
	"context"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/config"
	"sluice/protocol/ext/report"
)

// A Seed is what a bootstrap server says about itself. It is empty if the user may not describe it.
type Seed struct {
	Advertised string
	Facts      map[string]string // report.InstanceID and report.AdminAddress, which Kafka lacks
}

// DescribeSeed asks the bootstrap server itself: a wrong advertised address may lead to another
// cluster. Its node id is unknown, so the request names all brokers, and it describes only itself.
func (t Target) DescribeSeed(ctx context.Context, timeout time.Duration, options ...kgo.Opt) (Seed, error) {
	c, err := t.Client(timeout, append(slices.Clone(options), kgo.ClientID(config.AdminLookupClientID))...)
	if err != nil {
		return Seed{}, err
	}
	defer c.Close()
	ctx, cancel := c.Bound(ctx)
	defer cancel()
	seed := c.SeedBrokers()[0]
	cluster, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, seed)
	if err != nil {
		return Seed{}, c.Explain(err)
	}
	request := kmsg.NewPtrDescribeConfigsRequest()
	for _, b := range cluster.Brokers {
		request.Resources = append(request.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strconv.Itoa(int(b.NodeID)),
			ConfigNames: []string{report.InstanceID.Name(), report.AdminAddress.Name()},
		})
	}
	response, err := request.RequestWith(ctx, seed)
	if err != nil {
		return Seed{}, c.Explain(err)
	}
	described := Seed{Facts: map[string]string{}}
	for _, resource := range response.Resources {
		for _, b := range cluster.Brokers {
			if resource.ErrorCode == 0 && resource.ResourceName == strconv.Itoa(int(b.NodeID)) {
				described.Advertised = addressOf(b)
			}
		}
		for _, entry := range resource.Configs {
			if entry.Value != nil {
				described.Facts[entry.Name] = *entry.Value
			}
		}
	}
	return described, nil
}

// Elsewhere returns the address that the broker at asked advertises, if that is known to lead to another
// process, or "". Containers from one Compose file share their cluster ID and node ID, so those cannot
// tell. advertised has the addresses of all brokers.
func (t Target) Elsewhere(ctx context.Context, timeout time.Duration, asked string, advertised []string, options ...kgo.Opt) string {
	return elsewhere(asked, advertised, func(address string) Seed {
		t.Seeds = []string{address}
		seed, _ := t.DescribeSeed(ctx, timeout, options...) // the command reports an address that it cannot use
		return seed
	})
}

func elsewhere(asked string, advertised []string, describe func(address string) Seed) string {
	// The comparison takes two more connections, which a command on a usual address is spared.
	if slices.ContainsFunc(advertised, func(address string) bool { return !mayBeForwarded(asked, address) }) {
		return ""
	}
	first := describe(asked)
	if first.Advertised == "" {
		return ""
	}
	there := describe(first.Advertised)
	// Kafka has no instance ID, and so differs from every Sluice.
	differs := func(s Seed) bool {
		return s.Advertised != "" && report.InstanceID.In(s.Facts) != report.InstanceID.In(there.Facts)
	}
	// A broker that restarts between the two requests would otherwise count as another.
	if there.Advertised != "" && differs(first) && differs(describe(asked)) {
		return first.Advertised
	}
	return ""
}

// mayBeForwarded reports whether two addresses of a broker can be different sockets of this machine, or
// one of this machine and one of another.
func mayBeForwarded(asked, advertised string) bool {
	askedHost, askedPort, _ := net.SplitHostPort(asked)
	host, port, _ := net.SplitHostPort(advertised)
	if askedPort != port {
		return config.IsLoopback(askedHost) || config.IsLoopback(host)
	}
	isLocalhost := slices.Contains([]string{"localhost", "127.0.0.1", "::1"}, askedHost)
	return config.IsLoopback(host) && askedHost != host && !isLocalhost
}

func addressOf(b kmsg.MetadataResponseBroker) string {
	return net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
}
