package topic

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/client/offsets"
	"sluice/internal/client/partitions"
	"sluice/internal/owntopic"
)

// purgedPartition is a row of `sluice topic purge`.
type purgedPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	From      int64  `json:"previousStartOffset"`
	To        int64  `json:"startOffset"`
	Error     string `json:"error,omitempty"`
}

func newPurgeCommand() *cobra.Command {
	var f connect.Options
	var before string
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "purge TOPIC[:PARTITION,...]...",
		Short: "Delete the records of topics, and keep the topics",
		Long: `Delete records by advancing each partition's start offset. Configs, ACLs and committed offsets remain,
and new records continue the offsets. This cannot be undone and does not ask for confirmation. A position
beyond the end stands for the end. A topic that is only compacted refuses, which --dry-run does not foresee.

POSITION is:
` + connect.PositionHelp,
		Example: `  sluice topic purge orders
  sluice topic purge orders:0,2 --before 24h --dry-run`,
		Args:              exit.Args(cobra.MinimumNArgs(1)),
		ValidArgsFunction: connect.CompleteTopics(&f.Flags),
		RunE: func(cmd *cobra.Command, args []string) error {
			selection, selectionErr := connect.ParsePartitions("purge", args)
			position, positionErr := connect.ParsePosition(before, time.Now())
			if err := errors.Join(selectionErr, positionErr); err != nil {
				return err
			}
			// A broker's refusal has no message, and Kafka does not refuse all of them.
			for _, name := range owntopic.Names() {
				if _, named := selection[name]; named {
					return fmt.Errorf("cannot purge %s: it holds %s", name, owntopic.Find(name).Holds)
				}
			}
			c, ctx, done, err := connect.ForCommand(cmd, &f.Flags)
			if err != nil {
				return err
			}
			defer done()
			ranges, err := offsets.Select(ctx, c.Client, selection, offsets.HighWatermark)
			if err != nil {
				return connect.Failure(c, err)
			}
			starts, err := c.Resolve(ctx, position, ranges)
			if err != nil {
				return err
			}
			rows := planPurge(ranges, starts)
			if !dryRun {
				rows, err = purge(ctx, c, ranges, starts)
			}
			return errors.Join(f.Print(cmd.OutOrStdout(), rows, func(w io.Writer) error { return writePurged(w, rows, dryRun) }), err)
		},
	}
	cmd.Flags().StringVar(&before, "before", "end", "delete only the records before `POSITION`")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what would change, and change nothing")
	return f.AddTo(cmd)
}

func planPurge(ranges offsets.Ranges, starts map[string]map[int32]int64) (rows []purgedPartition) {
	for _, topic := range slices.Sorted(maps.Keys(starts)) {
		for _, partition := range slices.Sorted(maps.Keys(starts[topic])) {
			rows = append(rows, purgedPartition{Topic: topic, Partition: partition, From: ranges[topic][partition].Start, To: starts[topic][partition]})
		}
	}
	return rows
}

// purge returns a row for every partition, and the first error of each topic.
func purge(ctx context.Context, c *connect.Client, ranges offsets.Ranges, starts map[string]map[int32]int64) ([]purgedPartition, error) {
	var rows []purgedPartition
	var errs []error
	failed := map[string]bool{}
	for _, d := range partitions.DeleteRecords(ctx, c.Client, starts) {
		row := purgedPartition{Topic: d.Topic, Partition: d.Partition, From: ranges[d.Topic][d.Partition].Start, To: d.LogStartOffset}
		if d.Err != nil {
			var advice string
			if errors.Is(d.Err, kerr.PolicyViolation) {
				advice = "its cleanup.policy lacks delete; set that to compact,delete with `sluice config set topic`"
			}
			err := c.Refused("purge the topic "+d.Topic, d.Err, advice)
			row.To = row.From
			row.Error = err.Error()
			if !failed[d.Topic] {
				errs = append(errs, err)
			}
			failed[d.Topic] = true
		}
		rows = append(rows, row)
	}
	return rows, errors.Join(errs...)
}

func writePurged(w io.Writer, rows []purgedPartition, dryRun bool) error {
	table := output.NewTable("TOPIC", "PARTITION", "OLD START", "NEW START")
	for _, r := range rows {
		table.Row(r.Topic, r.Partition, r.From, r.To)
	}
	err := table.Write(w)
	if dryRun {
		fmt.Fprintln(w, "nothing was changed (--dry-run)")
	}
	return err
}
