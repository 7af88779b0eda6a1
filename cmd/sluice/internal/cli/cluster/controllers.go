package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/voters"
)

// controllerEndpoints is the endpoint type with which DescribeCluster lists controllers (KIP-919).
const controllerEndpoints = 2

// quorumFlags selects how a quorum command reaches the active controller.
type quorumFlags struct {
	connect.Flags
	controllers []string
}

func (f *quorumFlags) Add(cmd *cobra.Command) {
	cmd.Flags().StringSliceVar(&f.controllers, "bootstrap-controller", nil, "connect to a controller listener, `HOST:PORT` or several with commas, instead of a broker")
	f.Flags.Add(cmd)
}

func (f *quorumFlags) open(cmd *cobra.Command) (_ voters.Client, _ context.Context, done func(), _ error) {
	if !cmd.Flags().Changed("bootstrap-controller") {
		c, ctx, done, err := connect.ForCommand(cmd, &f.Flags)
		return voters.Through(c), ctx, done, err
	}
	if len(f.Bootstrap) > 0 || len(f.controllers) == 0 {
		return voters.Client{}, nil, nil, exit.Usagef("--bootstrap-controller needs HOST:PORT and excludes --bootstrap-server")
	}
	f.Bootstrap = f.controllers
	target, err := f.Target()
	if err != nil {
		return voters.Client{}, nil, nil, err
	}
	target.Source = "--bootstrap-controller"
	var failures []error
	for _, seed := range target.Seeds {
		active, err := f.findActive(cmd.Context(), target, seed)
		if err != nil {
			failures = append(failures, err)
			continue
		}
		c, err := f.direct(target, active)
		if err != nil {
			return voters.Client{}, nil, nil, err
		}
		ctx, cancel := c.Bound(cmd.Context())
		return c, ctx, func() { cancel(); c.Close() }, nil
	}
	return voters.Client{}, nil, nil, errors.Join(failures...)
}

// direct returns a client for one address. It sends no Metadata request, which controllers reject.
func (f *quorumFlags) direct(target connect.Target, address string) (voters.Client, error) {
	target.Seeds = []string{address}
	c, err := target.Client(f.Timeout)
	if err != nil {
		return voters.Client{}, err
	}
	return voters.Client{Client: c, Route: c.SeedBrokers()[0]}, nil
}

// findActive asks the controller at seed for the address of the active controller.
func (f *quorumFlags) findActive(ctx context.Context, target connect.Target, seed string) (string, error) {
	c, err := f.direct(target, seed)
	if err != nil {
		return "", err
	}
	defer c.Close()
	ctx, cancel := c.Bound(ctx)
	defer cancel()
	req := kmsg.DescribeClusterRequest{EndpointType: controllerEndpoints}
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
	if err := c.Refused("list the controllers", kerr.ErrorForCode(resp.ErrorCode), messageOf(resp.ErrorMessage)); err != nil {
		return "", err
	}
	for _, node := range resp.Brokers {
		if node.NodeID == resp.ControllerID {
			return net.JoinHostPort(node.Host, strconv.Itoa(int(node.Port))), nil
		}
	}
	return "", fmt.Errorf("%s knows no active controller: a majority of the voters must be running", seed)
}
