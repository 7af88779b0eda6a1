// Package recovery is `sluice recover`. Package addon/recovery does the work.
package recovery

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/bucket/backup"
	"sluice/addon/recovery"
	"sluice/addon/recovery/plan"
	"sluice/cmd/sluice/internal/cli/adminport"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/cmd/sluice/internal/command/restore"
)

const slowLook = 10 * time.Second

type command struct {
	admin   adminport.Flags
	node    nodeFlags
	format  output.Format
	options recovery.Options
	from    string
	at      string
	verify  bool
	history bool
	details bool
	state   string
	newest  bool

	client *connect.Client // nil until a broker has answered
}

// NewCommand is `sluice recover`. parseSettings reads --set as `sluice serve` does.
func NewCommand(parseSettings func([]string) (map[string]string, error)) *cobra.Command {
	c := command{node: nodeFlags{parseSettings: parseSettings}}
	cmd := &cobra.Command{
		Use:   "recover [TOPIC...]",
		Short: "Show what a cluster has lost, and recover from it",
		Long: `Recover from any loss: a disk, a node, the quorum, the metadata log, the bucket, or everything.
With TOPIC, also bring back those topics or their records if they were deleted.

Without --apply, the command changes nothing. It says what would be lost, what has happened,
and its plan. It exits with 0 only if nothing needs recovery.

With --apply, it carries out the plan. It stops before a step that can make a loss final, unless you
add --accept-loss, and that consent covers only the losses that the same run has printed first.
It prints the steps that you must take yourself, such as stopping a node. Then run it again.

With --config, it also looks at that node's directories, and asks the other nodes about theirs.
Run it so on the node's machine, as the user that owns the files.`,
		Example: `  sluice recover
  sluice recover --apply
  sluice recover --config /etc/kafka/server.properties --apply --accept-loss
  sluice recover orders
  sluice recover --history --from s3://my-bucket/prod`,
		RunE: c.run,
	}
	flags := cmd.Flags()
	flags.BoolVar(&c.options.Apply, "apply", false, "carry out the plan")
	flags.BoolVar(&c.options.AcceptLoss, "accept-loss", false, "with --apply, also take the steps whose losses the plan names")
	flags.BoolVar(&c.details, "details", false, "print the loss and the best copy of each partition, and every event and note in full")
	c.node.add(flags)
	flags.StringVar(&c.from, "from", "", "the bucket's `URL`, if no broker runs or the configuration does not name it")
	flags.BoolVar(&c.verify, "verify", false, "first read and check every object of the bucket that a restore would use")
	flags.BoolVar(&c.history, "history", false, "only list the states that the bucket has, the newest first")
	flags.StringVar(&c.at, "at", "", "restore the topics, or a new cluster, as they were at `TIME`, such as \"2027-01-15 09:00\"")
	flags.StringVar(&c.state, "state", "", "restore the topics from the stored state with this `KEY`")
	flags.BoolVar(&c.newest, "newest-offsets", false, "give restored groups their newest stored offsets, although they then do not produce lost output again")
	flags.DurationVar(&c.options.MaxWait, "max-wait", 10*time.Minute, "with --apply, wait this `TIME` for an election or for replicas to catch up")
	c.format.AddFlag(cmd)
	c.admin.Add(cmd)
	return cmd
}

func (c *command) run(cmd *cobra.Command, topics []string) error {
	if err := c.checkFlags(topics); err != nil {
		return err
	}
	if c.history {
		return c.printHistory(cmd)
	}
	at, err := restore.ParseAt(c.at)
	if err != nil {
		return err
	}
	commands := commandsOf(cmd.Flags(), topics)
	if !at.IsZero() { // a relative time would mean another one in the next run
		commands.Shared = append(commands.Shared, "--at", at.UTC().Format(time.RFC3339Nano))
	}
	cluster := c.cluster(cmd, backup.Selection{Topics: topics, At: at, State: c.state}, commands)
	var subject recovery.Subject = cluster
	if c.node.given() {
		node, err := c.node.open(cmd.Context(), c.from, at, commands)
		if err != nil {
			return err
		}
		if c.node.skipIDs {
			return skipIDs(cmd, node)
		}
		if c.node.report != "" {
			return c.node.writeReport(cmd, node)
		}
		cluster.Connect = func(ctx context.Context) (*kgo.Client, error) { return c.connect(ctx, node.Brokers()) }
		subject = recovery.InOrder(node, cluster)
	}
	defer c.close()
	printer := printer{out: cmd.OutOrStdout(), details: c.details, repeat: slices.Concat([]string{"sluice", "recover"}, commands.Node, commands.Shared, c.node.repeated())}
	// JSON is one document at the end, so the plan that precedes the steps goes to the standard error.
	if c.format == output.JSON {
		printer.out = io.Discard
	}
	if c.format == output.JSON && c.options.Apply {
		printer.out = cmd.ErrOrStderr()
	}
	c.options.Planned = printer.planned
	c.options.Began = printer.began
	outcome, err := recovery.Run(cmd.Context(), subject, c.options)
	if outcome == nil {
		return connect.Coded(err)
	}
	printErr := c.format.Print(cmd.OutOrStdout(), outcome, func(io.Writer) error {
		if err == nil {
			printer.ended(outcome)
		}
		return nil
	})
	if err != nil || printErr != nil {
		return errors.Join(err, printErr)
	}
	if outcome.Status != recovery.Healthy {
		return exit.Silently(exit.Failed)
	}
	return nil
}

func (c *command) checkFlags(topics []string) error {
	switch n := c.node; {
	case c.state != "" && (len(topics) == 0 || c.at != ""):
		return exit.Usagef("--state needs a topic, and cannot be used with --at")
	case c.options.AcceptLoss && !c.options.Apply:
		return exit.Usagef("--accept-loss needs --apply")
	case !n.given() && (n.report != "" || len(n.survivors)+len(n.set)+len(n.scram) > 0):
		return exit.Usagef("--report, --survivor, --add-scram and --set need --config or --data")
	case c.history && (c.options.Apply || c.at != "" || c.verify || n.given()):
		return exit.Usagef("--history only lists the bucket's states: leave out --apply, --at, --verify, --config and --data")
	case n.skipIDs && (!n.given() || !c.options.Apply):
		return exit.Usagef("--skip-ids needs --config and --apply")
	case n.report != "" && c.options.Apply:
		return exit.Usagef("--report changes nothing on the node, so it cannot be used with --apply")
	}
	return nil
}

func (c *command) printHistory(cmd *cobra.Command) (err error) {
	var report *backup.Report
	if request := (backup.Request{List: true}); c.from != "" {
		report, err = restore.Survey(cmd.Context(), c.from, request)
	} else {
		report, err = restore.Ask(cmd, &c.admin, request, io.Discard)
	}
	if err != nil {
		return err
	}
	return restore.PrintStates(cmd.OutOrStdout(), c.format, report.States)
}

func (c *command) cluster(cmd *cobra.Command, selection backup.Selection, commands plan.Commands) *recovery.Cluster {
	cluster := &recovery.Cluster{
		Connect:     func(ctx context.Context) (*kgo.Client, error) { return c.connect(ctx, nil) },
		Unreachable: func(err error) bool { return exit.Code(err) == exit.Unreachable },
		Restore: func(_ context.Context, request backup.Request) (*backup.Report, error) {
			request.NewestOffsets = c.newest
			progress := cmd.ErrOrStderr()
			if request.DryRun {
				progress = io.Discard
				// A large bucket takes minutes, and a broker that cannot reach the others retries for as long.
				slow := time.AfterFunc(slowLook, func() {
					fmt.Fprintln(cmd.ErrOrStderr(), "still comparing the bucket with the cluster; `sluice doctor` shows whether the brokers reach both")
				})
				defer slow.Stop()
			}
			return restore.Ask(cmd, &c.admin, request, progress)
		},
		Timeout: c.admin.Timeout, Commands: commands, Selection: selection, Verify: c.verify,
	}
	if c.from != "" {
		cluster.Stored = func(ctx context.Context) (*backup.Report, error) {
			return restore.Survey(ctx, c.from, backup.Request{Selection: selection, Verify: c.verify, NewestOffsets: c.newest})
		}
	}
	return cluster
}

// connect uses the brokers that the node knows unless the operator has named a cluster. The default address
// could lead to another one.
func (c *command) connect(ctx context.Context, known []string) (*kgo.Client, error) {
	target, err := c.admin.Target()
	if err != nil {
		return nil, err
	}
	if target.Source == connect.DefaultSource && len(known) > 0 {
		c.admin.Bootstrap = known
	}
	c.client, err = c.admin.Flags.Open(ctx)
	if err != nil {
		return nil, err
	}
	return c.client.Client, nil
}

func (c *command) close() {
	if c.client != nil {
		c.client.Close()
	}
}

// commandsOf repeats the flags of this run that say what to look at. None of them holds a secret itself.
func commandsOf(flags *pflag.FlagSet, topics []string) plan.Commands {
	commands := plan.Commands{Shared: slices.Clone(topics)}
	flags.Visit(func(f *pflag.Flag) {
		switch {
		case slices.Contains([]string{"config", "data", "set"}, f.Name):
			commands.Node = append(commands.Node, spell(f)...)
		case f.Annotations[connect.Annotation] != nil, slices.Contains([]string{"admin", "from", "newest-offsets", "state", "verify"}, f.Name):
			commands.Shared = append(commands.Shared, spell(f)...)
		}
	})
	return commands
}

func spell(f *pflag.Flag) (arguments []string) {
	list, isList := f.Value.(pflag.SliceValue)
	switch {
	case isList:
		for _, value := range list.GetSlice() {
			arguments = append(arguments, "--"+f.Name, value)
		}
		return arguments
	case f.NoOptDefVal == f.Value.String():
		return []string{"--" + f.Name}
	case f.NoOptDefVal != "":
		return []string{fmt.Sprintf("--%s=%s", f.Name, f.Value)}
	}
	return []string{"--" + f.Name, f.Value.String()}
}
