package group

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"sluice/client/groups"
	"sluice/client/offsets"
	"sluice/client/queue"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/shell"
	"sluice/internal/units"
)

// resetPartition is a row of what `sluice group reset` did, or would do.
type resetPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Before    int64  `json:"before"` // -1: nothing was committed
	After     int64  `json:"after"`
}

func newResetCommand() *cobra.Command {
	var f connect.Options
	var to string
	var topics []string
	var shift int64
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "reset GROUP --to POSITION | --shift-by N",
		Short: "Reset the committed offsets of an inactive group",
		Long: `Reset the committed offsets of a group that has no members. Without --topic, this applies to every
partition with a committed offset. A group that does not exist is created, which requires --topic.

POSITION is:
` + connect.PositionHelp + `
An out-of-range offset is clamped to the partition's start or end.`,
		Example: `  sluice group reset readers --to beginning
  sluice group reset readers --to 2026-01-31T08:00:00Z --topic orders --dry-run
  sluice group reset readers --to 1200 --topic orders:0,2
  sluice group reset readers --shift-by 1 --topic orders:0     # skip one record`,
		Args:              exit.Args(cobra.ExactArgs(1)),
		ValidArgsFunction: connect.CompleteGroups(&f.Flags),
		RunE: func(cmd *cobra.Command, args []string) error {
			if args[0] == "" {
				return exit.Usagef("the name of the group is empty")
			}
			if (to != "") == cmd.Flags().Changed("shift-by") {
				return exit.Usagef("--to POSITION is required, or else --shift-by N")
			}
			target := groups.By(shift)
			if to != "" {
				position, err := connect.ParsePosition(to, time.Now())
				if err != nil {
					return err
				}
				target = groups.To(position)
			}
			chosen, err := connect.ParsePartitions("--topic", topics)
			if err != nil {
				return err
			}
			c, ctx, done, err := connect.ForCommand(cmd, &f.Flags)
			if err != nil {
				return err
			}
			defer done()
			rows, err := resetGroup(ctx, c, args[0], chosen, target, dryRun, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			return f.Print(cmd.OutOrStdout(), rows, func(w io.Writer) error {
				table := output.NewTable("TOPIC", "PARTITION", "BEFORE", "AFTER")
				for _, r := range rows {
					table.Row(r.Topic, r.Partition, output.OrNone(r.Before), r.After)
				}
				if err := table.Write(w); err != nil || !dryRun {
					return err
				}
				_, err := fmt.Fprintln(w, "nothing was changed (--dry-run)")
				return err
			})
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&to, "to", "", "the new `POSITION`")
	flags.Int64Var(&shift, "shift-by", 0, "add `N` to each committed offset; a negative N goes back")
	flags.StringArrayVarP(&topics, "topic", "t", nil, "reset only `TOPIC`, or TOPIC:PARTITION,PARTITION…; may be given several times")
	flags.BoolVar(&dryRun, "dry-run", false, "show what would change, and change nothing")
	_ = cmd.RegisterFlagCompletionFunc("topic", connect.CompleteTopics(&f.Flags)) // the flag exists
	return f.AddTo(cmd)
}

func resetGroup(ctx context.Context, c *connect.Client, id string, chosen offsets.Selection, to groups.Target, dryRun bool, stderr io.Writer) ([]resetPartition, error) {
	g, err := groups.Describe(ctx, c.Client, id)
	if err != nil {
		return nil, connect.Failure(c, err)
	}
	moves, err := g.PlanReset(ctx, c.Client, chosen, to)
	switch {
	case errors.Is(err, groups.ErrActive):
		return nil, fmt.Errorf("cannot reset the group %s while it has %s: stop its consumers first; `sluice group describe %s` shows them",
			output.Clean(id), units.Count(len(g.Members), "member"), shell.Operand(output.Clean(id)))
	case err != nil:
		return nil, connect.Failure(c, err)
	case len(moves) == 0 && !g.Exists():
		return nil, exit.With(exit.NotFound, fmt.Errorf("the group %s does not exist: --topic TOPIC would create it", output.Clean(id)))
	case len(moves) == 0:
		return nil, fmt.Errorf("the group %s has no committed offsets: name the topics with --topic", output.Clean(id))
	}
	queues := queue.NewClient(c.Client)
	reset := queues.Reset
	if dryRun {
		reset = queues.PreviewReset
	}
	warning, err := reset(ctx, g, moves)
	if err != nil {
		return nil, refusedGroup(c, "reset", id, err, "")
	}
	output.Warn(stderr, warning)
	var rows []resetPartition
	for _, m := range moves {
		rows = append(rows, resetPartition{m.Topic, m.Partition, m.From, m.To})
	}
	return rows, nil
}
