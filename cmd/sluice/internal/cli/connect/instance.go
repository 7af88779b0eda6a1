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

// DescribeSeed asks the bootstrap server itself: a wrong advertised address may lead to another
// cluster. Its node id is unknown, so the request names all brokers, and it describes only itself.
func (t Target) DescribeSeed(ctx context.Context, timeout time.Duration, options ...kgo.Opt) (map[string]string, error) {
	c, err := t.Client(timeout, append(slices.Clone(options), kgo.ClientID(config.AdminLookupClientID))...)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	ctx, cancel := c.Bound(ctx)
	defer cancel()
	seed := c.SeedBrokers()[0]
	cluster, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, seed)
	if err != nil {
		return nil, c.Explain(err)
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
		return nil, c.Explain(err)
	}
	facts := map[string]string{}
	for _, resource := range response.Resources {
		for _, entry := range resource.Configs {
			if entry.Value != nil {
				facts[entry.Name] = *entry.Value
			}
		}
	}
	return facts, nil
}

// LeadsElsewhere reports whether the address that the only broker of a cluster advertises is known to be
// another process than the one at asked. Containers from one Compose file share their cluster ID and
// their node ID, so those cannot tell.
func (t Target) LeadsElsewhere(ctx context.Context, timeout time.Duration, asked, advertised string, options ...kgo.Opt) bool {
	askedHost, askedPort, _ := net.SplitHostPort(asked)
	host, port, _ := net.SplitHostPort(advertised)
	// Only a loopback address that differs from the one asked can belong to another local broker.
	if !config.IsLoopback(host) || config.IsLoopback(askedHost) && askedPort == port {
		return false
	}
	var ids [2]string
	for i, address := range []string{asked, advertised} {
		t.Seeds = []string{address}
		facts, _ := t.DescribeSeed(ctx, timeout, options...) // the command reports an address that it cannot use
		ids[i] = report.InstanceID.In(facts)
		if ids[i] == "" { // Kafka, or a user who may not describe it
			return false
		}
	}
	return ids[0] != ids[1]
}
