package connect

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/cmd/sluice/internal/cli/exit"
)

// ControllerEndpoints is the endpoint type with which DescribeCluster lists controllers (KIP-919).
const ControllerEndpoints = 2

// An Opener creates a client without connecting.
type Opener func(Target) (*Client, error)

// DirectController returns a client of the active controller. The target's seeds are controller listeners.
func DirectController(ctx context.Context, target Target, open Opener) (VoterClient, error) {
	var failures []error
	for _, seed := range target.Seeds {
		active, err := open.findActive(ctx, target, seed)
		if err == nil {
			return open.direct(target, active)
		}
		failures = append(failures, err)
	}
	return VoterClient{}, errors.Join(failures...)
}

// direct returns a client for one address. It sends no Metadata request, which controllers reject.
func (open Opener) direct(target Target, address string) (VoterClient, error) {
	target.Seeds = []string{address}
	c, err := open(target)
	if err != nil {
		return VoterClient{}, err
	}
	return VoterClient{Client: c, Route: c.SeedBrokers()[0]}, nil
}

// findActive asks the controller at seed for the address of the active controller.
func (open Opener) findActive(ctx context.Context, target Target, seed string) (string, error) {
	c, err := open.direct(target, seed)
	if err != nil {
		return "", err
	}
	defer c.Close()
	ctx, cancel := c.Bound(ctx)
	defer cancel()
	req := kmsg.DescribeClusterRequest{EndpointType: ControllerEndpoints}
	resp, err := req.RequestWith(ctx, c.Route)
	if err != nil {
		return "", c.Explain(err)
	}
	if resp.ErrorCode == kerr.MismatchedEndpointType.Code {
		return "", exit.Usagef("%s is a broker listener: use --bootstrap-server", seed)
	}
	if _, err := c.Describe(ctx); err == nil {
		return seed, nil // it leads, and its advertised address may be unreachable from here
	}
	if err := c.Refused("list the controllers", kerr.ErrorForCode(resp.ErrorCode), client.Text(resp.ErrorMessage)); err != nil {
		return "", err
	}
	for _, node := range resp.Brokers {
		if node.NodeID == resp.ControllerID {
			return net.JoinHostPort(node.Host, strconv.Itoa(int(node.Port))), nil
		}
	}
	return "", fmt.Errorf("%s knows no active controller: a majority of the voters must be running", seed)
}
