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

	"sluice/cmd/sluice/internal/cli/complete"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/client/partitions"
)

// election is the result of a leader election for one partition.
type election struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Elected   bool   `json:"elected"` // false without an error: no election was needed
	Error     string `json:"error,omitempty"`
}

func newElectCommand() *cobra.Command {
	var f connect.Flags
	var format output.Format
	var unclean bool
	cmd := &cobra.Command{
		Use:   "elect [TOPIC[:PARTITION,...]...]",
		Short: "Run a preferred or unclean leader election",
		Long: `Move leadership to the preferred replica, the first one that "topic describe" lists. Without TOPIC,
this applies to all partitions.

With --unclean, a leaderless partition elects a replica outside the ISR, which can lose acknowledged
records. --unclean requires TOPIC.`,
		Example: `  sluice cluster elect
  sluice cluster elect orders:0,3 audit
  sluice cluster elect orders:3 --unclean`,
		ValidArgsFunction: complete.Topics(&f),
		RunE: func(cmd *cobra.Command, args []string) error {
			if unclean && len(args) == 0 {
				return exit.Usagef("an unclean election loses records: name the topics")
			}
			chosen, err := connect.ParsePartitions("elect", args)
			if err != nil {
				return err
			}
			c, ctx, done, err := connect.ForCommand(cmd, &f)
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
			elections, err := partitions.Elect(ctx, c.Client, asked, unclean)
			if err != nil {
				return connect.Failure(c, err)
			}
			results, errs := []election{}, []error(nil)
			for _, p := range elections {
				e := election{Topic: p.Topic, Partition: p.Partition, Elected: p.Err == nil}
				if p.Err != nil && !errors.Is(p.Err, kerr.ElectionNotNeeded) {
					err := c.Refused(fmt.Sprintf("elect a leader of %s, partition %d", p.Topic, p.Partition), p.Err, p.Message)
					e.Error = err.Error()
					errs = append(errs, err)
				}
				results = append(results, e)
			}
			return errors.Join(format.Print(cmd.OutOrStdout(), results, func(w io.Writer) error {
				elected := 0
				for _, e := range results {
					if e.Elected {
						elected++
						fmt.Fprintf(w, "elected a leader of %s, partition %d\n", e.Topic, e.Partition)
					}
				}
				if elected == 0 && len(errs) == 0 {
					fmt.Fprintln(w, "nothing to elect: no partition needs an election")
				}
				return nil
			}), errors.Join(errs...))
		},
	}
	cmd.Flags().BoolVar(&unclean, "unclean", false, "elect an out-of-sync replica if no ISR member is alive; may lose records")
	format.AddFlag(cmd)
	f.Add(cmd)
	return cmd
}
