package probe

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/doctor/health"
	"sluice/addon/doctor/stopcheck"
	"sluice/client/quorum"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/retry"
)

// betweenStopChecks is the pause between two checks.
const betweenStopChecks = time.Second

// NewCanStopCommand is `sluice cluster can-stop`.
func NewCanStopCommand() *cobra.Command {
	var f connect.Options
	var query stopcheck.Query
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "can-stop ID...",
		Short: "Check that nodes can be stopped now",
		Long: `Check that these nodes can be stopped together now: no partition would fall below its
min.insync.replicas, and the metadata quorum would keep its majority. Only nodes that show a sign of
life during the check count. It changes and reserves nothing, so check and stop one node at a time.

It also refuses if a node could not start again or rejoin: a store of certificates is unreadable or has
expired, a directory is gone, or a new connection to a running voter or to the other brokers fails.

The exit code is 0 if they can stop and 1 if not. Any other failure also means: do not stop them.
It needs Describe on the cluster, and Describe and DescribeConfigs on the nodes' topics. The
check of restarts also needs DescribeConfigs on the cluster, and is left out without it.`,
		Example: `  sluice cluster can-stop 2
  sluice cluster can-stop 2 --max-wait 10m && systemctl restart sluice
  sluice cluster can-stop 1 4 7       # a whole rack`,
		Args: exit.Args(cobra.MinimumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, arg := range args {
				id, err := strconv.ParseInt(arg, 10, 32)
				if err != nil || id < 0 {
					return exit.Usagef("%s: want the id of a node", arg)
				}
				query.Nodes = append(query.Nodes, int32(id))
			}
			query.Nodes = slices.Compact(slices.Sorted(slices.Values(query.Nodes)))
			v, err := awaitVerdict(cmd.Context(), &f.Flags, query, wait, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			if v.RestartUnchecked {
				fmt.Fprintln(cmd.ErrOrStderr(), "warning: without DescribeConfigs on the cluster, it was not checked that the nodes could start again")
			}
			if err := f.Print(cmd.OutOrStdout(), v, func(w io.Writer) error { return writeVerdict(w, v, query) }); err != nil || v.Safe {
				return err
			}
			return exit.Silently(exit.Failed)
		},
	}
	cmd.Flags().DurationVar(&wait, "max-wait", 0, "repeat the check until it passes, for at most `TIME`")
	cmd.Flags().BoolVar(&query.AllowUnavoidable, "allow-unavoidable", false, "accept the outage of partitions with too few replicas, and of a quorum with too few voters")
	cmd.Flags().BoolVar(&query.SkipRestartCheck, "skip-restart-check", false, "do not check that the nodes could return, because they leave for good or get new settings")
	return f.AddTo(cmd)
}

// awaitVerdict repeats the check while waiting can help, and reports each change on progress.
func awaitVerdict(ctx context.Context, f *connect.Flags, query stopcheck.Query, wait time.Duration, progress io.Writer) (v stopcheck.Verdict, err error) {
	end := time.Now().Add(wait)
	reported := ""
	for range retry.Every(betweenStopChecks).Loop(ctx) {
		v, err = CanStop(ctx, f, query)
		hopeless := v.Unavoidable() && !query.AllowUnavoidable || exit.Code(err) == exit.Usage || exit.Code(err) == exit.NotFound
		if v.Safe || hopeless || !time.Now().Before(end) {
			return v, err
		}
		state := v.Summary()
		if err != nil {
			state = err.Error()
		}
		if state != reported {
			fmt.Fprintln(progress, "waiting:", output.CleanLines(state))
			reported = state
		}
	}
	return v, ctx.Err()
}

// CanStop runs one check on a new connection, because brokers come and go between two checks.
func CanStop(ctx context.Context, f *connect.Flags, query stopcheck.Query) (stopcheck.Verdict, error) {
	c, err := f.Open(ctx)
	if err != nil {
		return stopcheck.Verdict{}, err
	}
	defer c.Close()
	v, err := stopcheck.Check(ctx, cluster{c}, query)
	if errors.Is(err, stopcheck.ErrUnknownNode) {
		return v, exit.With(exit.NotFound, err)
	}
	return v, err
}

// cluster implements stopcheck.Cluster. Each step has the whole timeout.
type cluster struct{ c *connect.Client }

func (r cluster) Describe(ctx context.Context) (quorum.Quorum, error) {
	ctx, cancel := r.c.Bound(ctx)
	defer cancel()
	return connect.VotersThrough(r.c).Describe(ctx)
}

func (r cluster) Partitions(ctx context.Context, nodes []int32) ([]stopcheck.Partition, error) {
	ctx, cancel := r.c.Bound(ctx)
	defer cancel()
	partitions, err := stopcheck.ReadPartitions(ctx, r.c.Client, nodes)
	return partitions, connect.Failure(r.c, err)
}

func (r cluster) Reports(ctx context.Context, nodes []int32) ([]health.Broker, error) {
	ctx, cancel := r.c.Bound(ctx)
	defer cancel()
	return stopcheck.ReadReports(ctx, r.c.Client, nodes)
}

func (r cluster) Ping(ctx context.Context, broker int32) error {
	_, err := r.c.Broker(int(broker)).Request(ctx, &kmsg.ApiVersionsRequest{ClientSoftwareName: "sluice", ClientSoftwareVersion: "1"})
	return err
}

func writeVerdict(w io.Writer, v stopcheck.Verdict, query stopcheck.Query) error {
	for line := range strings.SplitSeq(v.String(), "\n") {
		fmt.Fprintln(w, output.Clean(line))
	}
	if v.Unavoidable() && !query.AllowUnavoidable {
		fmt.Fprintln(w, "Waiting does not help. Add replicas or voters, drain the node, or accept the outage with --allow-unavoidable.")
	}
	if len(v.Restarts) > 0 {
		fmt.Fprintln(w, "Remove the cause first. If this restart removes it, or the node leaves for good, add --skip-restart-check.")
	}
	return nil
}
