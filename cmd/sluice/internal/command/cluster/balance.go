package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"sluice/client/reassign"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/replication/balance"
)

func newBalanceCommand() *cobra.Command {
	var f moveFlags
	cmd := &cobra.Command{
		Use:   "balance",
		Short: "Even out replicas, bytes and leaders over the brokers",
		Long: `Move as few replicas as it takes to separate racks, relieve disks that fill up, and bring the
brokers' replicas, bytes and preferred leaders within the tolerance. The sluice.balance configs set
the limits. The command shows its progress on standard error, and is safe to interrupt and to repeat.
It fails if it has to leave something undone, for example because a broker is down.

With sluice.balance.enable=true the cluster does this by itself. --dry-run then shows what it is
going to do, and without that flag the command only waits for it.

--throttle replaces any replication throttle, and removes it at the end. --timeout limits each
request, and --max-wait the whole command.`,
		Example: `  sluice cluster balance --dry-run
  sluice cluster balance --throttle 50000000`,
		Args: exit.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			m, err := f.open(cmd)
			if err != nil {
				return err
			}
			defer m.c.Close()
			return (&balancing{m}).balance(cmd.Context(), cmd.OutOrStdout())
		},
	}
	f.add(cmd)
	return cmd
}

// balancing evens out a cluster under that cluster's own policy.
type balancing struct{ *mover }

func (b *balancing) readPolicy(ctx context.Context) error {
	ctx, cancel := b.c.Bound(ctx)
	defer cancel()
	status, err := reassign.ReadBalancer(ctx, b.c.Client, &b.cluster)
	if err != nil {
		return err
	}
	b.policy, b.watching = status.Policy, status.Enabled
	return nil
}

func (b *balancing) balance(ctx context.Context, w io.Writer) error {
	if err := b.readPolicy(ctx); err != nil {
		return connect.Failure(b.c, err)
	}
	if b.dryRun {
		return b.printPlan(w, balance.Whole(b.cluster, b.policy))
	}
	if b.watching {
		fmt.Fprintln(b.stderr, "automatic balancing is on: waiting for it, at the rate of sluice.balance.bytes.per.second")
		b.throttle = 0
	}
	var undone []string
	b.prepare = b.readPolicy
	b.finished = func(last balance.Plan) bool {
		undone = slices.DeleteFunc(append(last.Obstacles, last.Waiting), func(problem string) bool { return problem == "" })
		return len(b.cluster.Copying()) == 0 && b.policy.Hold == ""
	}
	result, err := b.run(ctx)
	if err != nil {
		return err
	}
	if len(undone) > 0 {
		return errors.New("the cluster is not balanced: " + strings.Join(undone, "\n"))
	}
	return b.format.Print(w, result, func(w io.Writer) error {
		result.write(w)
		_, err := fmt.Fprintln(w, "the cluster is balanced")
		return err
	})
}
