package kubernetes

import (
	"context"
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/command/cluster"
)

// newScaleCommand returns a step of a scale-down, which acts on the brokers from an id on.
func newScaleCommand(use, short string, step func(ctx context.Context, log io.Writer, first int32) error) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Args: exit.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			first, err := strconv.ParseInt(args[0], 10, 32)
			if err != nil || first < 1 {
				return exit.Usagef("%s: want the number of brokers that remain", args[0])
			}
			return step(cmd.Context(), cmd.ErrOrStderr(), int32(first))
		},
	}
}

func drainFrom(ctx context.Context, log io.Writer, first int32) error {
	ids, err := brokersFrom(ctx, first)
	if err != nil || len(ids) == 0 {
		return err
	}
	return runClusterCommand(ctx, log, append([]string{"drain"}, ids...)...)
}

// unregisterFrom waits for the pods to stop: `sluice cluster unregister` refuses a running broker.
// Without a limit, its Job would outlive a later scale-up, and unregister a broker that restarts.
func unregisterFrom(ctx context.Context, log io.Writer, first int32) error {
	return retryFor(ctx, patience, log, func() error {
		ids, err := brokersFrom(ctx, first)
		if err != nil {
			return err
		}
		for _, id := range ids {
			if err := runClusterCommand(ctx, log, "unregister", id); err != nil {
				return err
			}
		}
		return nil
	})
}

// brokersFrom asks the cluster, not the StatefulSet, whose pods may never have started.
func brokersFrom(ctx context.Context, first int32) (ids []string, _ error) {
	c, err := hookFlags().Open(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	ctx, cancel := c.Bound(ctx)
	defer cancel()
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeFencedBrokers = true
	resp, err := req.RequestWith(ctx, c)
	if err != nil {
		return nil, c.Explain(err)
	}
	for _, b := range resp.Brokers {
		if b.NodeID >= first {
			ids = append(ids, fmt.Sprint(b.NodeID))
		}
	}
	return ids, client.Refused("list the brokers", resp.ErrorCode, resp.ErrorMessage)
}

// runClusterCommand runs a subcommand of `sluice cluster` in this process.
func runClusterCommand(ctx context.Context, log io.Writer, args ...string) error {
	cmd := cluster.NewCommand()
	cmd.SilenceErrors = true
	cmd.SilenceUsage = true
	cmd.SetOut(log)
	cmd.SetErr(log)
	cmd.SetArgs(append(args, "--context", hookContext))
	return cmd.ExecuteContext(ctx)
}
