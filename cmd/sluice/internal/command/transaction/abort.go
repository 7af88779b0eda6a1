package transaction

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"sluice/client/transactions"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
)

type abortFlags struct {
	topic       string
	partition   int32
	startOffset int64
	format      output.Format
}

func newAbortCommand() *cobra.Command {
	var f connect.Flags
	var o abortFlags
	cmd := &cobra.Command{
		Use:   "abort [TRANSACTIONAL_ID]",
		Short: "Abort an open or a hanging transaction",
		Long: `Abort the open transaction of a transactional ID, such as that of a crashed producer. A producer that
still runs is fenced. If no transaction is open, nothing changes.

A hanging transaction has no transactional ID. Name it by the topic, partition and start offset that
"list --hanging" shows.`,
		Example: `  sluice transaction abort payments-1
  sluice transaction abort --topic orders --partition 0 --start-offset 1200`,
		Args: exit.Args(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			changed := cmd.Flags().Changed
			byID := len(args) == 1 && !changed("topic") && !changed("partition") && !changed("start-offset")
			byPlace := len(args) == 0 && changed("topic") && changed("partition") && changed("start-offset")
			if !byID && !byPlace {
				return exit.Usagef("specify TRANSACTIONAL_ID, or all of --topic, --partition and --start-offset")
			}
			c, ctx, done, err := connect.ForCommand(cmd, &f)
			if err != nil {
				return err
			}
			defer done()
			if byID {
				return o.abort(ctx, c, cmd.OutOrStdout(), args[0])
			}
			return o.abortHanging(ctx, c, cmd.OutOrStdout())
		},
	}
	flags := cmd.Flags()
	flags.StringVarP(&o.topic, "topic", "t", "", "the `TOPIC` of a hanging transaction")
	flags.Int32VarP(&o.partition, "partition", "p", 0, "its partition, `N`")
	flags.Int64Var(&o.startOffset, "start-offset", 0, "its first `OFFSET`")
	o.format.AddFlag(cmd)
	f.Add(cmd)
	return cmd
}

func (o abortFlags) abort(ctx context.Context, c *connect.Client, out io.Writer, id string) error {
	t, err := transactions.Abort(ctx, c.Client, id)
	if err != nil && !errors.Is(err, transactions.ErrNotOpen) {
		return connect.Failure(c, err)
	}
	result := struct {
		ID         string            `json:"transactionalId"`
		Aborted    bool              `json:"aborted"`
		Partitions []topicPartitions `json:"partitions"`
	}{id, err == nil, describe(t).Partitions}
	return o.format.Print(out, result, func(w io.Writer) error {
		if result.Aborted {
			fmt.Fprintf(w, "aborted the transaction of %s in %s\n", output.Clean(id), cmp.Or(describe(t).partitionsText(), "its partitions"))
		} else {
			fmt.Fprintf(w, "%s has no open transaction\n", output.Clean(id))
		}
		return nil
	})
}

func (o abortFlags) abortHanging(ctx context.Context, c *connect.Client, out io.Writer) error {
	p, err := transactions.OpenAt(ctx, c.Client, o.topic, o.partition, o.startOffset)
	if err == nil {
		err = transactions.AbortHanging(ctx, c.Client, p)
	}
	switch {
	case errors.Is(err, transactions.ErrNotOpen):
		return exit.With(exit.NotFound, fmt.Errorf("%w; see `sluice transaction list --hanging`", err))
	case errors.As(err, new(*transactions.NotHangingError)):
		return fmt.Errorf("%w; give that ID to abort it in all of its partitions", err)
	case err != nil:
		return connect.Failure(c, err)
	}
	return o.format.Print(out, describeHanging(p), func(w io.Writer) error {
		_, err := fmt.Fprintf(w, "aborted the transaction of producer %d in %s:%d\n", p.ID, output.Clean(p.Topic), p.Partition)
		return err
	})
}
