package transaction

import (
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"github.com/spf13/cobra"

	"sluice/client/transactions"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
)

// defaultIdle is Kafka's default transaction.max.timeout.ms.
const defaultIdle = 15 * time.Minute

type listFlags struct {
	open, hanging bool
	topics        []string
	idle          time.Duration
	format        output.Format
}

func newListCommand() *cobra.Command {
	var f connect.Flags
	var o listFlags
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the transactional IDs, or the hanging transactions",
		Long: `List the transactional IDs with their states. An open transaction holds back the read_committed
consumers of its partitions until it ends or times out.

--hanging lists the transactions that are open in a partition but unknown to any coordinator, and
thus never time out. It needs READ on the topics and DESCRIBE on all transactional IDs.`,
		Example: `  sluice transaction list --open
  sluice transaction list --hanging --topic orders`,
		Args: exit.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case o.hanging && o.open:
				return exit.Usagef("--open cannot be combined with --hanging")
			case !o.hanging && (len(o.topics) > 0 || cmd.Flags().Changed("idle")):
				return exit.Usagef("--topic and --idle need --hanging")
			case o.idle < 0:
				return exit.Usagef("--idle must not be negative")
			}
			c, ctx, done, err := connect.ForCommand(cmd, &f)
			if err != nil {
				return err
			}
			defer done()
			if o.hanging {
				return o.listHanging(ctx, c, cmd.OutOrStdout())
			}
			return o.list(ctx, c, cmd.OutOrStdout())
		},
	}
	flags := cmd.Flags()
	flags.BoolVar(&o.open, "open", false, "list only open transactions")
	flags.BoolVar(&o.hanging, "hanging", false, "search the partitions for hanging transactions")
	flags.StringArrayVarP(&o.topics, "topic", "t", nil, "search only `TOPIC`; may be given several times")
	flags.DurationVar(&o.idle, "idle", defaultIdle, "search only transactions without a record in the last `TIME`")
	o.format.AddFlag(cmd)
	f.Add(cmd)
	return cmd
}

// list prints what the reachable coordinators report, and fails if that is not everything.
func (o listFlags) list(ctx context.Context, c *connect.Client, out io.Writer) error {
	listed, listErr := transactions.List(ctx, c.Client, transactions.Filter{})
	var ids []string
	for _, l := range listed {
		ids = append(ids, l.ID)
	}
	all, describeErr := transactions.DescribeAll(ctx, c.Client, ids...)
	rows := []described{}
	for _, t := range all {
		if !o.open || t.State.Open() {
			rows = append(rows, describe(t))
		}
	}
	return errors.Join(connect.Failure(c, cmp.Or(listErr, describeErr)), o.format.Print(out, rows, func(w io.Writer) error {
		table := output.NewTable("TRANSACTIONAL ID", "STATE", "PRODUCER", "OPEN FOR", "PARTITIONS")
		for _, d := range rows {
			table.Row(d.ID, d.State, d.ProducerID, since(d.StartMs), d.partitionsText())
		}
		return table.Write(w)
	}))
}

// hanging is the JSON form of a hanging transaction.
type hanging struct {
	Topic           string `json:"topic"`
	Partition       int32  `json:"partition"`
	StartOffset     int64  `json:"startOffset"`
	ProducerID      int64  `json:"producerId"`
	ProducerEpoch   int16  `json:"producerEpoch"`
	LastTimestampMs int64  `json:"lastTimestamp"`
}

func describeHanging(p transactions.Producer) hanging {
	return hanging{p.Topic, p.Partition, p.StartOffset, p.ID, p.Epoch, p.LastTimestampMs}
}

func (o listFlags) listHanging(ctx context.Context, c *connect.Client, out io.Writer) error {
	found, err := transactions.FindHanging(ctx, c.Client, transactions.Search{Topics: o.topics, IdleSinceMs: time.Now().Add(-o.idle).UnixMilli()})
	if err != nil {
		return connect.Failure(c, err)
	}
	rows := []hanging{}
	for _, p := range found {
		rows = append(rows, describeHanging(p))
	}
	return o.format.Print(out, rows, func(w io.Writer) error {
		table := output.NewTable("TOPIC", "PARTITION", "START OFFSET", "PRODUCER", "EPOCH", "IDLE FOR")
		for _, h := range rows {
			table.Row(h.Topic, h.Partition, h.StartOffset, h.ProducerID, h.ProducerEpoch, since(h.LastTimestampMs))
		}
		return table.Write(w)
	})
}
