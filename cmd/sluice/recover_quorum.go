package main

import (
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"sluice/broker"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/internal/properties"
)

func newRecoverQuorumCommand() *cobra.Command {
	var file string
	var set []string
	var lost []int32
	var apply bool
	cmd := &cobra.Command{
		Use:   "recover-quorum --config FILE --lost ID,...",
		Short: "Make a surviving controller the only voter",
		Long: `Make a surviving controller the only voter, after a majority of the voters is gone for good. Run it
on that controller, as the user that owns its files. If the voters' disks survived, start them instead.

Without --apply nothing is changed, and the node may be running. With it, the node must be stopped.
The command copies the metadata log to originals.N beside it, fences the lost brokers and replaces the
voter set. It can be interrupted and repeated.

Metadata that this node had not replicated is lost. Of several surviving controllers, recover only the
one whose log ends last. The lost nodes must never return with their old disks.`,
		Example: `  sluice recover-quorum --config server.properties --lost 2,3
  sluice recover-quorum --config server.properties --lost 2,3 --apply`,
		Args: exit.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if len(lost) == 0 {
				return exit.Usagef("recover-quorum needs --lost with the ids of all nodes that are gone for good")
			}
			c := broker.Config{Environment: os.Environ()}
			if file != "" {
				c.Properties, err = properties.ReadFile(file)
				if err != nil {
					return err
				}
			}
			c.Overrides, err = parseSettings(set)
			if err != nil {
				return err
			}
			r, err := broker.RecoverQuorum(cmd.Context(), c, lost, apply)
			if err != nil {
				return err
			}
			_, err = io.WriteString(cmd.OutOrStdout(), describeRecovery(r))
			return err
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringVarP(&file, "config", "c", "", "the node's server.properties `FILE`; KAFKA_* variables apply too")
	flags.Int32SliceVar(&lost, "lost", nil, "the `IDS` of all controllers and brokers that are gone for good, comma-separated")
	flags.BoolVar(&apply, "apply", false, "change the metadata log instead of only showing the plan")
	flags.StringArrayVar(&set, "set", nil, "set a Kafka broker config, `KEY=VALUE`; may be given several times")
	return cmd
}

// offlineShown limits the partitions that describeRecovery names.
const offlineShown = 20

func describeRecovery(r broker.QuorumRecovery) string {
	if r.Done {
		return fmt.Sprintf("Node %d is the only voter already. Nothing was changed.\n", r.NodeID)
	}
	var text strings.Builder
	fmt.Fprintf(&text, "metadata log:        ends in epoch %d at offset %d\n", r.Epoch, r.EndOffset)
	fmt.Fprintf(&text, "voters:              %v become [%d]\n", r.Voters, r.NodeID)
	fmt.Fprintf(&text, "brokers to fence:    %v\n", r.Fenced)
	fmt.Fprintf(&text, "offline partitions:  %d\n", len(r.Offline))
	for _, partition := range r.Offline[:min(len(r.Offline), offlineShown)] {
		fmt.Fprintf(&text, "  %s\n", partition)
	}
	if len(r.Offline) > offlineShown {
		fmt.Fprintf(&text, "  and %d more\n", len(r.Offline)-offlineShown)
	}
	if len(r.Offline) > 0 {
		text.WriteString("No in-sync replica of these survives. `sluice cluster elect TOPIC --unclean` accepts the loss.\n")
	}
	if r.Originals == "" {
		text.WriteString("Nothing was changed. To recover, stop this node and repeat the command with --apply.\n")
	} else {
		fmt.Fprintf(&text, "Recovered. The original files are in %s.\nStart this node, then join the other controllers to it.\n", r.Originals)
	}
	return text.String()
}
