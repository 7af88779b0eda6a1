package cluster

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/client/partitions"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
)

// election is the result of a leader election for one partition.
type election struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Elected   bool   `json:"elected"` // false without an error: no election was needed
	Error     string `json:"error,omitempty"`
	// The rest describes an unclean election.
	Leader       *int32 `json:"leader,omitempty"`
	LogEndOffset *int64 `json:"log_end_offset,omitempty"`
	Loss         string `json:"loss,omitempty"` // why acknowledged records may be lost
}

var errLoss = errors.New("no leader was elected, because acknowledged records can be lost: " +
	"bring back the missing replicas, or repeat the command with --accept-loss")

func (e *election) describe(c partitions.Choice) {
	e.Leader, e.LogEndOffset, e.Loss = &c.Leader, &c.LogEndOffset, c.Loss
}

// details continues a line about an unclean election, and is empty for any other.
func (e *election) details() string {
	if e.Leader == nil {
		return ""
	}
	text := fmt.Sprintf(": broker %d, whose log ends at offset %d", *e.Leader, *e.LogEndOffset)
	if e.Loss != "" {
		text += "; records that it lacks are lost (" + e.Loss + ")"
	}
	return text
}

// printRefusal shows the unclean elections that would have been held.
func printRefusal(out io.Writer, format output.Format, choices []partitions.Choice) error {
	var planned []election
	for _, c := range choices {
		e := election{Topic: c.Topic, Partition: c.Partition}
		if c.Err == nil {
			e.describe(c)
			e.Error = errLoss.Error()
		}
		planned = append(planned, e)
	}
	return format.Print(out, planned, func(w io.Writer) error {
		for _, e := range planned {
			if e.Leader != nil {
				fmt.Fprintf(w, "would elect a leader of %s, partition %d%s\n", e.Topic, e.Partition, e.details())
			}
		}
		return nil
	})
}

func newElectCommand() *cobra.Command {
	var f connect.Options
	var unclean, acceptLoss bool
	cmd := &cobra.Command{
		Use:   "elect [TOPIC[:PARTITION,...]...]",
		Short: "Run a preferred or unclean leader election",
		Long: `Move leadership to the preferred replica, the first one that "topic describe" lists. Without TOPIC,
this applies to all partitions.

With --unclean, a leaderless partition elects the live replica with the most complete log, even
outside the ISR. If that can lose acknowledged records, the command says why and elects nothing
without --accept-loss. --unclean requires TOPIC.`,
		Example: `  sluice cluster elect
  sluice cluster elect orders:0,3 audit
  sluice cluster elect orders:3 --unclean`,
		ValidArgsFunction: connect.CompleteTopics(&f.Flags),
		RunE: func(cmd *cobra.Command, args []string) error {
			if unclean && len(args) == 0 {
				return exit.Usagef("an unclean election loses records: name the topics")
			}
			if acceptLoss && !unclean {
				return exit.Usagef("--accept-loss needs --unclean")
			}
			chosen, err := connect.ParsePartitions("elect", args)
			if err != nil {
				return err
			}
			c, ctx, done, err := connect.ForCommand(cmd, &f.Flags)
			if err != nil {
				return err
			}
			defer done()
			asked := kadm.TopicsSet{}
			for _, topic := range slices.Sorted(maps.Keys(chosen)) {
				t, err := connect.FindTopic(ctx, c, topic)
				if err != nil {
					return err
				}
				ids := chosen[topic]
				if len(ids) == 0 {
					ids = t.Partitions.Numbers()
				}
				asked.Add(topic, ids...)
			}
			var choices []partitions.Choice // in the order of elections
			var elections []partitions.Election
			if unclean {
				choices, err = partitions.PlanUnclean(ctx, c.Client, asked)
				if err != nil {
					return connect.Failure(c, err)
				}
				if !acceptLoss && slices.ContainsFunc(choices, func(c partitions.Choice) bool { return c.Loss != "" }) {
					return errors.Join(printRefusal(cmd.OutOrStdout(), f.Format, choices), errLoss)
				}
				elections, err = partitions.ElectChosen(ctx, c.Client, choices)
			} else {
				elections, err = partitions.Elect(ctx, c.Client, asked, false)
			}
			if err != nil {
				return connect.Failure(c, err)
			}
			results, errs := []election{}, []error(nil)
			for i, p := range elections {
				e := election{Topic: p.Topic, Partition: p.Partition, Elected: p.Err == nil}
				if e.Elected && len(choices) == len(elections) {
					e.describe(choices[i])
				}
				if p.Err != nil && !errors.Is(p.Err, kerr.ElectionNotNeeded) {
					err := c.Refused(fmt.Sprintf("elect a leader of %s, partition %d", p.Topic, p.Partition), p.Err, p.Message)
					e.Error = err.Error()
					errs = append(errs, err)
				}
				results = append(results, e)
			}
			return errors.Join(f.Print(cmd.OutOrStdout(), results, func(w io.Writer) error {
				elected := 0
				for _, e := range results {
					if e.Elected {
						elected++
						fmt.Fprintf(w, "elected a leader of %s, partition %d%s\n", e.Topic, e.Partition, e.details())
					}
				}
				if elected == 0 && len(errs) == 0 {
					fmt.Fprintln(w, "nothing to elect: no partition needs an election")
				}
				return nil
			}), errors.Join(errs...))
		},
	}
	cmd.Flags().BoolVar(&unclean, "unclean", false, "elect the most complete live replica if no ISR member is alive")
	cmd.Flags().BoolVar(&acceptLoss, "accept-loss", false, "with --unclean, go on although acknowledged records can be lost")
	return f.AddTo(cmd)
}
