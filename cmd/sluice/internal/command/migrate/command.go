// Package migrate implements `sluice migrate check`. It reads a cluster into an inventory with
// read-only requests, then judges the inventory with the broker's own config loader and feature
// table. Anything that it cannot read is reported, never assumed to be fine.
package migrate

import (
	"fmt"

	"github.com/spf13/cobra"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
)

// NewCommand returns `sluice migrate`.
func NewCommand() *cobra.Command {
	return exit.Parent(&cobra.Command{
		Use:   "migrate",
		Short: "Prepare to move from an Apache Kafka cluster",
	}, newCheckCommand())
}

func newCheckCommand() *cobra.Command {
	var flags connect.Options
	var files []string
	cmd := &cobra.Command{
		Use:   "check",
		Short: "List what would not carry over from a running Kafka cluster",
		Long: `List what would not carry over from a running Kafka cluster: feature levels, tiered topics, Java
plugins, SASL mechanisms, and rejected or ignored configs. It then says which way of migrating fits:
replacing the nodes, or a mirror. The command changes nothing, and exits with 1 if it finds a blocker
for replacing the nodes.

Run it as a super user: Kafka hides the topics that a principal may not describe. Brokers do not
report the configs of dedicated controllers or of a tiered storage plugin; pass those files with
--config.`,
		Example: `  sluice migrate check -b kafka1:9092
  sluice migrate check -b kafka1:9092 --config controller.properties -o json`,
		Args: exit.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var inv inventory
			for _, path := range files {
				if err := inv.readFile(path); err != nil {
					return fmt.Errorf("--config %s: %w", path, err)
				}
			}
			c, err := flags.Open(cmd.Context())
			if err != nil {
				return err
			}
			defer c.Close()
			if err := inv.readCluster(cmd.Context(), c); err != nil {
				return err
			}
			r, err := check(inv)
			if err != nil {
				return err
			}
			if err := flags.Print(cmd.OutOrStdout(), r, r.write); err != nil || r.Blockers == 0 {
				return err
			}
			return exit.Silently(exit.Failed)
		},
	}
	cmd.Flags().StringArrayVar(&files, "config", nil, "also check a node's properties `FILE`; repeatable")
	return flags.AddTo(cmd)
}
