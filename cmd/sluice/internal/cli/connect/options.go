package connect

import (
	"context"

	"github.com/spf13/cobra"

	"sluice/cmd/sluice/internal/cli/output"
)

// Options are the flags of a command that asks a cluster and prints a result.
type Options struct {
	Flags
	output.Format
}

// AddTo defines the flags on a command, after its own, and returns the command.
func (o *Options) AddTo(cmd *cobra.Command) *cobra.Command {
	o.AddFlag(cmd)
	o.Add(cmd)
	return cmd
}

// Connected returns the RunE of a command that has nothing to check before it connects. The requests
// of run share one timeout.
func Connected(f *Flags, run func(ctx context.Context, c *Client, cmd *cobra.Command, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		c, ctx, done, err := ForCommand(cmd, f)
		if err != nil {
			return err
		}
		defer done()
		return run(ctx, c, cmd, args)
	}
}
