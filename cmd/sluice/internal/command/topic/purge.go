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

	"sluice/client/offsets"
	"sluice/client/partitions"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/protocol/ext/owntopic"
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
and new records continue the offsets. This does not ask for confirmation, and cannot be undone unless the
topic is tiered. An offset beyond the end of every partition of a topic is refused, and so is a topic
that is only compacted. -N needs READ on the topic, to count its records.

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
			starts := map[string]map[int32]int64{}
			for _, topic := range slices.Sorted(maps.Keys(ranges)) {
				starts[topic], err = newStarts(ctx, c, position, topic, ranges[topic])
				if err != nil {
					return err
				}
			}
			remove := partitions.DeleteRecords
			if dryRun {
				remove = partitions.PreviewDeleteRecords
			}
			rows, err := describePurge(c, ranges, remove(ctx, c.Client, starts))
			return errors.Join(f.Print(cmd.OutOrStdout(), rows, func(w io.Writer) error { return writePurged(w, rows, dryRun) }), err)
		},
	}
	cmd.Flags().StringVar(&before, "before", "end", "delete only the records before `POSITION`")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what would change, and change nothing")
	return f.AddTo(cmd)
}

// newStarts resolves --before in one topic.
func newStarts(ctx context.Context, c *connect.Client, before offsets.Position, topic string, logs map[int32]offsets.Range) (map[int32]int64, error) {
	ranges := offsets.Ranges{topic: logs}
	if err := before.Within(ranges); err != nil {
		return nil, fmt.Errorf("cannot purge %s: %w", topic, err)
	}
	starts, err := before.Resolve(ctx, c.Client, ranges)
	// Counting offsets instead would delete records that were to stay. Without READ, no request shows
	// whether an offset is a marker, aborted or compacted away: DescribeProducers needs READ too.
	if before.CountsRecords() && errors.Is(err, kerr.TopicAuthorizationFailed) {
		return nil, fmt.Errorf("cannot purge %s: counting its last records needs READ on the topic, because an offset may hold none; "+
			"or give --before a time, or an offset from `sluice topic describe`", topic)
	}
	return starts[topic], connect.Failure(c, err)
}

// describePurge returns a row for every partition, and the first error of each topic.
func describePurge(c *connect.Client, ranges offsets.Ranges, deletions []partitions.Deletion) ([]purgedPartition, error) {
	var rows []purgedPartition
	var errs []error
	failed := map[string]bool{}
	for _, d := range deletions {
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
