package recovery

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"sluice/addon/recovery/plan"
	"sluice/broker"
	"sluice/broker/manage"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/internal/properties"
)

// nodeFlags select the node whose disks the command looks at.
type nodeFlags struct {
	config, data string
	set          []string
	skipIDs      bool
	report       string
	survivors    []string
	scram        []string

	parseSettings func([]string) (map[string]string, error)
}

func (f *nodeFlags) add(flags *pflag.FlagSet) {
	flags.StringVarP(&f.config, "config", "c", "", "look at the directories of the node with this server.properties `FILE`; KAFKA_* variables apply too")
	flags.StringVar(&f.data, "data", "", "look at the data `DIR` of a broker that runs without --config")
	flags.StringArrayVar(&f.set, "set", nil, "set a Kafka broker config of that node, `KEY=VALUE`; may be given several times")
	flags.StringVar(&f.report, "report", "", "only describe the node's disks in `FILE`, for --survivor; it holds the SCRAM keys")
	flags.StringArrayVar(&f.survivors, "survivor", nil, "the `FILE` with the --report of a node that cannot answer; may be given several times")
	flags.BoolVar(&f.skipIDs, "skip-ids", false, "only make the cluster pass the producer and schema IDs that it may have issued after a backup of its disks")
	flags.StringArrayVar(&f.scram, "add-scram", nil, "put a `CREDENTIAL` into recovered metadata, as \"sluice format\" does; may be given several times")
}

func (f *nodeFlags) given() bool { return f.config != "" || f.data != "" }

// repeated returns the flags that only this node's next run needs. It prints no password.
func (f *nodeFlags) repeated() (arguments []string) {
	for range f.scram {
		arguments = append(arguments, "--add-scram", "CREDENTIAL")
	}
	for _, file := range f.survivors {
		arguments = append(arguments, "--survivor", file)
	}
	return arguments
}

func (f *nodeFlags) open(ctx context.Context, bucket string, at time.Time, commands plan.Commands) (_ *manage.NodeRecovery, err error) {
	// The parent would look like a new disk, and the plan would begin a cluster there.
	if _, err := os.Stat(filepath.Join(f.data, "node1")); f.data != "" && err == nil {
		return nil, exit.Usagef("%s has the nodes of `serve --nodes`: leave out --data, and name the running cluster with -b", f.data)
	}
	c := broker.Config{Environment: os.Environ(), AutoFormat: f.config == "", DataDir: f.data, TieredStorage: bucket}
	if f.config != "" {
		c.Properties, err = properties.ReadFile(f.config)
		if err != nil {
			return nil, err
		}
	}
	c.Overrides, err = f.parseSettings(f.set)
	if err != nil {
		return nil, err
	}
	reports := make([][]byte, len(f.survivors))
	for i, name := range f.survivors {
		reports[i], err = os.ReadFile(name)
		if err != nil {
			return nil, err
		}
	}
	return manage.OpenNodeRecovery(ctx, c, manage.NodeRecoveryOptions{Reports: reports, At: at, SCRAM: f.scram, Commands: commands})
}

func (f *nodeFlags) writeReport(cmd *cobra.Command, node *manage.NodeRecovery) error {
	report, err := node.Report(cmd.Context())
	if err != nil {
		return err
	}
	if err := os.WriteFile(f.report, append(report, '\n'), 0o600); err != nil {
		return err
	}
	_, err = fmt.Fprintf(cmd.OutOrStdout(), "Wrote %s. It holds the SCRAM keys, and is valid for an hour.\n", f.report)
	return err
}

func skipIDs(cmd *cobra.Command, node *manage.NodeRecovery) error {
	if err := node.SkipIDs(cmd.Context()); err != nil {
		return err
	}
	_, err := fmt.Fprintln(cmd.OutOrStdout(), "New producers and schemas get IDs that the cluster has not issued before.")
	return err
}
