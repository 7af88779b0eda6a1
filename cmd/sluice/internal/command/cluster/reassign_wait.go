package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/retry"
	"sluice/internal/units"
)

const (
	// reassignPollInterval is how often "wait" lists the reassignments.
	reassignPollInterval = 250 * time.Millisecond
	// obstacleInterval is how often it looks for a reassignment that cannot complete.
	obstacleInterval = 5 * time.Second
)

func newReassignWaitCommand() *cobra.Command {
	var f connect.Flags
	var maxWait time.Duration
	cmd := &cobra.Command{
		Use:   "wait",
		Short: "Wait for reassignments to complete, then remove the throttle",
		Long: `Wait until all reassignments in the cluster are complete. Then remove the throttle that "start" set.
If a partition has no leader or its new broker is down, say so on standard error and keep waiting.

--timeout limits each request, and --max-wait the whole command.`,
		Example: `  sluice cluster reassign wait
  sluice cluster reassign wait --max-wait 2h`,
		Args: exit.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if maxWait < 0 {
				return exit.Usagef("--max-wait must be positive")
			}
			c, err := f.Open(cmd.Context())
			if err != nil {
				return err
			}
			defer c.Close()
			began := time.Now()
			reported, checked := "", began
			for range retry.Every(reassignPollInterval).Loop(cmd.Context()) {
				expired := maxWait > 0 && time.Since(began) >= maxWait
				moving, err := pollReassignments(cmd.Context(), c)
				if err != nil {
					return err
				}
				if len(moving) == 0 {
					_, err := fmt.Fprintln(cmd.OutOrStdout(), "no reassignments in progress; throttle cleared")
					return err
				}
				if expired || time.Since(checked) >= obstacleInterval {
					obstacle := findObstacle(cmd.Context(), c, moving)
					if obstacle != "" && obstacle != reported {
						fmt.Fprintln(cmd.ErrOrStderr(), "waiting:", output.Clean(obstacle))
					}
					reported, checked = obstacle, time.Now()
				}
				if expired {
					return fmt.Errorf("%s still being reassigned after %v, and any throttle remains: see `sluice cluster reassign status`", units.Count(len(moving.Sorted()), "partition"), maxWait)
				}
			}
			return cmd.Context().Err()
		},
	}
	cmd.Flags().DurationVar(&maxWait, "max-wait", 0, "fail if reassignments remain after `TIME` (default no limit)")
	f.Add(cmd)
	return cmd
}

// pollReassignments lists the reassignments, and removes the throttle if there are none.
func pollReassignments(ctx context.Context, c *connect.Client) (kadm.ListPartitionReassignmentsResponses, error) {
	ctx, cancel := c.Bound(ctx)
	defer cancel()
	moving, err := listReassignments(ctx, c)
	if err == nil && len(moving) == 0 {
		err = removeThrottle(ctx, c)
	}
	return moving, err
}

// findObstacle describes the first reassignment that needs an operator. It returns "" if there is
// none or the metadata is unavailable, which must not end the wait.
func findObstacle(ctx context.Context, c *connect.Client, moving kadm.ListPartitionReassignmentsResponses) string {
	ctx, cancel := c.Bound(ctx)
	defer cancel()
	m, err := c.Admin.Metadata(ctx, slices.Sorted(maps.Keys(moving))...)
	if err != nil {
		return ""
	}
	serving := m.Brokers.NodeIDs()
	for _, p := range moving.Sorted() {
		now, known := m.Topics[p.Topic].Partitions[p.Partition]
		if known && now.Leader < 0 {
			return fmt.Sprintf("%s, partition %d, has no leader to copy from: start one of its replicas", p.Topic, p.Partition)
		}
		for _, id := range p.AddingReplicas {
			if !slices.Contains(serving, id) {
				return fmt.Sprintf("%s, partition %d, is moving to broker %d, which is not serving: start it, or cancel the reassignment", p.Topic, p.Partition, id)
			}
		}
	}
	return ""
}
