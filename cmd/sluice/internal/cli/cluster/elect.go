package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/cmd/sluice/internal/cli/complete"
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
			req := kmsg.NewPtrElectLeadersRequest()
			req.TimeoutMillis = int32(c.Timeout().Milliseconds())
			if unclean {
				req.ElectionType = 1
			}
			for _, topic := range slices.Sorted(maps.Keys(chosen)) {
				t, err := connect.FindTopic(ctx, c, topic)
				if err != nil {
					return err
				}
				asked := kmsg.NewElectLeadersRequestTopic()
				asked.Topic = topic
				asked.Partitions = chosen[topic]
				if len(asked.Partitions) == 0 {
					asked.Partitions = t.Partitions.Numbers()
				}
				req.Topics = append(req.Topics, asked)
			}
			resp, err := req.RequestWith(ctx, c.Client)
			if err != nil {
				return c.Explain(err)
			}
			if err := c.Refused("elect leaders", kerr.ErrorForCode(resp.ErrorCode), ""); err != nil {
				return err
			}
			results, errs := []election{}, []error(nil)
			for _, t := range resp.Topics {
				for _, p := range t.Partitions {
					e := election{Topic: t.Topic, Partition: p.Partition, Elected: p.ErrorCode == 0}
					if code := kerr.ErrorForCode(p.ErrorCode); !errors.Is(code, kerr.ElectionNotNeeded) {
						if err := c.Refused(fmt.Sprintf("elect a leader of %s, partition %d", t.Topic, p.Partition), code, messageOf(p.ErrorMessage)); err != nil {
							e.Error = err.Error()
							errs = append(errs, err)
						}
					}
					results = append(results, e)
				}
			}
			slices.SortFunc(results, func(a, b election) int {
				return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
			})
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
