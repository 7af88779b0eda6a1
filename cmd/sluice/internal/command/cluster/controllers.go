package cluster

import (
	"context"

	"github.com/spf13/cobra"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
)

// quorumFlags selects how a quorum command reaches the active controller.
type quorumFlags struct {
	connect.Flags
	controllers []string
}

func (f *quorumFlags) Add(cmd *cobra.Command) {
	cmd.Flags().StringSliceVar(&f.controllers, "bootstrap-controller", nil, "connect to a controller listener, `HOST:PORT` or several with commas, instead of a broker")
	f.Flags.Add(cmd)
}

func (f *quorumFlags) open(cmd *cobra.Command) (_ connect.VoterClient, _ context.Context, done func(), _ error) {
	if !cmd.Flags().Changed("bootstrap-controller") {
		c, ctx, done, err := connect.ForCommand(cmd, &f.Flags)
		return connect.VotersThrough(c), ctx, done, err
	}
	if len(f.Bootstrap) > 0 || len(f.controllers) == 0 {
		return connect.VoterClient{}, nil, nil, exit.Usagef("--bootstrap-controller needs HOST:PORT and excludes --bootstrap-server")
	}
	f.Bootstrap = f.controllers
	target, err := f.Target()
	if err != nil {
		return connect.VoterClient{}, nil, nil, err
	}
	target.Source = "--bootstrap-controller"
	c, err := connect.DirectController(cmd.Context(), target, func(t connect.Target) (*connect.Client, error) { return t.Client(f.Timeout) })
	if err != nil {
		return connect.VoterClient{}, nil, nil, err
	}
	ctx, cancel := c.Bound(cmd.Context())
	return c, ctx, func() { cancel(); c.Close() }, nil
}
