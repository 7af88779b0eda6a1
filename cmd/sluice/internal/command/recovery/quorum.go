package recovery

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"sluice/broker"
	"sluice/broker/manage"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/local"
	"sluice/internal/properties"
)

func NewQuorumCommand() *cobra.Command {
	var file string
	var set []string
	var survivors []string
	var loss manage.QuorumLoss
	var report bool
	cmd := &cobra.Command{
		Use:   "recover-quorum --config FILE --lost ID,...",
		Short: "Continue the cluster from a surviving controller",
		Long: `Continue the cluster from a surviving controller, after a majority of the voters is gone for good.
Run it on that controller, as the user that owns its files. If the voters' disks survived, start them
instead.

The command asks every other node where its logs end, and refuses if one has newer metadata or does
not answer. A stopped node cannot answer: run --report on it, and pass the output with --survivor.

Without --apply nothing is changed, and the node may be running. With it, the node must be stopped.
The command copies the metadata log to originals.N beside it, gives each partition to its most
complete surviving log, fences the lost brokers and, unless the voters are static, makes this node
the only voter. It can be interrupted and repeated.

If the lost brokers may have had acknowledged records that no survivor has, the command lists the
partitions and needs --accept-loss. The lost nodes must never return with their old disks.`,
		Example: `  sluice recover-quorum --config server.properties --lost 2,3
  sluice recover-quorum --config server.properties --lost 2,3 --apply
  sluice recover-quorum --config server.properties --report > node4.json
  sluice recover-quorum --config server.properties --lost 2,3 --survivor node4.json`,
		Args: exit.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			switch {
			case report && loss.Apply:
				return exit.Usagef("--report changes nothing, so it cannot be used with --apply")
			case !report && len(loss.Lost) == 0:
				return exit.Usagef("recover-quorum needs --lost with the ids of all nodes that are gone for good")
			}
			c := broker.Config{Environment: os.Environ()}
			if file != "" {
				c.Properties, err = properties.ReadFile(file)
				if err != nil {
					return err
				}
			}
			c.Overrides, err = local.ParseSettings(set)
			if err != nil {
				return err
			}
			if report {
				return printSurvivorReport(cmd, c)
			}
			return recoverQuorum(cmd, c, loss, survivors)
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringVarP(&file, "config", "c", "", "the node's server.properties `FILE`; KAFKA_* variables apply too")
	flags.Int32SliceVar(&loss.Lost, "lost", nil, "the `IDS` of all controllers and brokers that are gone for good, comma-separated")
	flags.BoolVar(&loss.Apply, "apply", false, "change the metadata log instead of only showing the plan")
	flags.BoolVar(&loss.AcceptLoss, "accept-loss", false, "go on although the listed partitions can lose acknowledged records")
	flags.BoolVar(&report, "report", false, "only print where this node's logs end, for --survivor")
	flags.StringArrayVar(&survivors, "survivor", nil, "the `FILE` with the --report of a node that cannot answer; may be given several times")
	flags.Int32SliceVar(&loss.Skip, "skip", nil, "the `IDS` of surviving nodes to go on without if they do not answer or have another history")
	flags.StringArrayVar(&set, "set", nil, "set a Kafka broker config, `KEY=VALUE`; may be given several times")
	return cmd
}

func printSurvivorReport(cmd *cobra.Command, c broker.Config) error {
	report, err := manage.SurvivorReport(cmd.Context(), c)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s\n", report)
	return err
}

func recoverQuorum(cmd *cobra.Command, c broker.Config, loss manage.QuorumLoss, reportFiles []string) error {
	for _, name := range reportFiles {
		report, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		loss.Reports = append(loss.Reports, report)
	}
	r, err := manage.RecoverFromQuorumLoss(cmd.Context(), c, loss)
	if err != nil && !errors.Is(err, manage.ErrRecoveryLoses) {
		return err
	}
	_, writeErr := io.WriteString(cmd.OutOrStdout(), describeRecovery(r))
	return errors.Join(err, writeErr)
}

func describeRecovery(r manage.QuorumRecovery) string {
	if r.Done {
		return fmt.Sprintf("Node %d is the only voter already. Nothing was changed.\n", r.NodeID)
	}
	voters, next := fmt.Sprintf("become [%d]", r.NodeID), "join the other controllers to it"
	if r.Static {
		voters, next = "are static, and stay", "new machines with the ids and addresses of the lost voters"
	}
	var text strings.Builder
	fmt.Fprintf(&text, "metadata log:        ends in epoch %d at offset %d\n", r.Epoch, r.EndOffset)
	fmt.Fprintf(&text, "compared with nodes: %v\n", r.Consulted)
	fmt.Fprintf(&text, "voters:              %v %s\n", r.Voters, voters)
	fmt.Fprintf(&text, "brokers to fence:    %v\n", r.Fenced)
	listPartitions(&text, "offline partitions: ", r.Offline, "No in-sync replica of these survives. They stay offline until `sluice cluster elect TOPIC --unclean`.")
	listPartitions(&text, "partitions at risk: ", r.AtRisk, "The replicas that were not compared can have acknowledged records without the others. Those would be lost.")
	flags := "--apply"
	if len(r.Offline)+len(r.AtRisk) > 0 {
		flags += " --accept-loss"
	}
	if r.Originals == "" {
		text.WriteString("Metadata that only the lost nodes had, such as a new topic, cannot be seen and would be lost.\n")
		fmt.Fprintf(&text, "Nothing was changed. To recover, stop this node and repeat the command with %s.\n", flags)
	} else {
		fmt.Fprintf(&text, "Recovered. The original files are in %s.\nStart this node, then %s.\n", r.Originals, next)
	}
	return text.String()
}

// listPartitions names all of them, because the operator is asked to accept their loss.
func listPartitions(text *strings.Builder, label string, partitions []string, meaning string) {
	fmt.Fprintf(text, "%s %d\n", label, len(partitions))
	for _, partition := range partitions {
		fmt.Fprintf(text, "  %s\n", partition)
	}
	if len(partitions) > 0 {
		fmt.Fprintln(text, meaning)
	}
}
