// Package transaction implements `sluice transaction`.
// It works with any Kafka cluster. A command opens its own client and shares no state.
package transaction

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"sluice/client/transactions"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
)

// NewCommand is `sluice transaction`.
func NewCommand() *cobra.Command {
	return exit.Parent(&cobra.Command{
		Use:   "transaction",
		Short: "List, describe and abort transactions",
	}, newListCommand(), newDescribeCommand(), newAbortCommand())
}

// described is the JSON form of a transactional ID.
type described struct {
	ID            string             `json:"transactionalId"`
	State         transactions.State `json:"state"`
	Coordinator   int32              `json:"coordinator"`
	ProducerID    int64              `json:"producerId"`
	ProducerEpoch int16              `json:"producerEpoch"`
	TimeoutMs     int32              `json:"timeoutMs"`
	StartMs       int64              `json:"startTimestamp"` // -1 unless a transaction is open
	Partitions    []topicPartitions  `json:"partitions"`
}

type topicPartitions struct {
	Topic      string  `json:"topic"`
	Partitions []int32 `json:"partitions"`
}

func describe(t transactions.Transaction) described {
	d := described{t.ID, t.State, t.Coordinator, t.ProducerID, t.ProducerEpoch, t.TimeoutMs, transactions.None, []topicPartitions{}}
	if t.State.Open() {
		d.StartMs = t.StartMs
	}
	for _, topic := range t.Partitions.Sorted() {
		d.Partitions = append(d.Partitions, topicPartitions{topic.Topic, topic.Partitions})
	}
	return d
}

// partitionsText returns text such as "lines:0 orders:0,1".
func (d described) partitionsText() string {
	var topics []string
	for _, t := range d.Partitions {
		topics = append(topics, t.Topic+":"+output.JoinIDs(t.Partitions))
	}
	return output.Clean(strings.Join(topics, " "))
}

// since returns the time that has passed since a timestamp, or "" for none.
func since(unixMs int64) string {
	if unixMs < 0 {
		return ""
	}
	return max(time.Since(time.UnixMilli(unixMs)), 0).Round(time.Second).String()
}

func newDescribeCommand() *cobra.Command {
	var f connect.Options
	cmd := &cobra.Command{
		Use:     "describe TRANSACTIONAL_ID",
		Short:   "Show a transaction's state, producer and partitions",
		Example: `  sluice transaction describe payments-1`,
		Args:    exit.Args(cobra.ExactArgs(1)),
		RunE: connect.Connected(&f.Flags, func(ctx context.Context, c *connect.Client, cmd *cobra.Command, args []string) error {
			t, err := transactions.Describe(ctx, c.Client, args[0])
			if err != nil {
				return connect.Failure(c, err)
			}
			d := describe(t)
			return f.Print(cmd.OutOrStdout(), d, func(w io.Writer) error {
				fmt.Fprintf(w, "transactional id  %s\n", output.Clean(d.ID))
				fmt.Fprintf(w, "state             %s\n", output.Clean(string(d.State)))
				fmt.Fprintf(w, "coordinator       broker %d\n", d.Coordinator)
				fmt.Fprintf(w, "producer          id %d, epoch %d\n", d.ProducerID, d.ProducerEpoch)
				fmt.Fprintf(w, "timeout           %v\n", time.Duration(d.TimeoutMs)*time.Millisecond)
				fmt.Fprintf(w, "open for          %s\n", cmp.Or(since(d.StartMs), "-"))
				fmt.Fprintf(w, "partitions        %s\n", cmp.Or(d.partitionsText(), "-"))
				return nil
			})
		}),
	}
	return f.AddTo(cmd)
}
