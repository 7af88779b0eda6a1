package queue

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"sluice/addon/records/pipeline"
	"sluice/addon/records/recordjson"
	"sluice/client/queue"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/cmd/sluice/internal/command/schema"
	"sluice/internal/brief"
)

var countColumns = []string{"READY", "IN-FLIGHT", "DELAYED", "BLOCKED", "DYING", "UNSCANNED", "OLDEST"}

// troubleColumns says whether a table has the columns that are all 0 in a healthy queue.
type troubleColumns bool

func troubleOf(queues ...queue.Description) troubleColumns {
	return troubleColumns(slices.ContainsFunc(queues, func(d queue.Description) bool { return d.Uncommitted+d.LockTimeouts+d.Lost > 0 }))
}

func (shown troubleColumns) names() []string {
	if !shown {
		return nil
	}
	return []string{"UNCOMMITTED", "TIMEOUTS", "LOST"}
}

func (shown troubleColumns) cells(uncommitted, lockTimeouts, lost int64) []any {
	if !shown {
		return nil
	}
	return []any{uncommitted, lockTimeouts, lost}
}

func countCells(c queue.Counts) []any {
	oldest := ""
	if c.Total() > c.Uncommitted {
		oldest = (time.Duration(c.OldestAgeMs) * time.Millisecond).Round(time.Second).String()
	}
	return []any{c.Ready, c.InFlight, c.Delayed, c.Blocked, c.Dying, c.Unscanned, oldest}
}

func writeSummaries(w io.Writer, queues []queue.Description) error {
	trouble := troubleOf(queues...)
	table := output.NewTable(slices.Concat([]string{"QUEUE", "TOPIC", "CONSUMERS"}, countColumns, []string{"DEAD"}, trouble.names())...)
	for _, d := range queues {
		var dead any = d.Dead
		if d.Dead < 0 {
			dead = "?"
		}
		table.Row(slices.Concat([]any{d.Name, strings.Join(d.Topics, ","), d.Consumers}, countCells(d.Counts), []any{dead},
			trouble.cells(d.Uncommitted, d.LockTimeouts, d.Lost))...)
	}
	err := table.Write(w)
	for _, d := range queues {
		if d.NotStarted {
			fmt.Fprintf(w, "queue %s is not started; %s\n", output.Clean(d.Name), output.Clean(d.StartAdvice()))
		}
	}
	return err
}

// warnIfNotStarted explains an empty result, which stands even if this check fails.
func warnIfNotStarted(ctx context.Context, cmd *cobra.Command, c *queue.Client, name string) {
	if err := c.CheckStarted(ctx, name); errors.Is(err, queue.ErrNotStarted) {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning:", output.Clean(err.Error()))
	}
}

func incomplete(d queue.Description) error {
	if d.Error == "" {
		return nil
	}
	return errors.New(output.Clean("the counts of " + d.Name + " are incomplete: " + d.Error))
}

func newList() *cobra.Command {
	return operation[[]queue.Description]{
		run:  func(ctx context.Context, c *queue.Client, _ string) ([]queue.Description, error) { return c.List(ctx) },
		text: writeSummaries,
		incomplete: func(queues []queue.Description) (err error) {
			for _, d := range queues {
				err = errors.Join(err, incomplete(d))
			}
			return err
		},
	}.bind(&cobra.Command{Use: "list", Short: "List the queues with their counts", Args: exit.Args(cobra.NoArgs)})
}

func newDescribe() *cobra.Command {
	return operation[queue.Description]{
		run: func(ctx context.Context, c *queue.Client, name string) (queue.Description, error) {
			return c.Describe(ctx, name)
		},
		text: writeDescription, incomplete: incomplete,
	}.bind(&cobra.Command{
		Use:   "describe QUEUE",
		Short: "Show a queue's counts, partitions and configs",
		Long: `Show a queue's counts, partitions and configs.

  READY        can be delivered now
  IN-FLIGHT    held by a worker
  DELAYED      waiting for a delay or a back-off
  BLOCKED      waiting for an earlier record with the same key
  DYING        given up, but the dead letter is not written yet
  UNSCANNED    offsets beyond the look-ahead
  OLDEST       age of the first unfinished record
  DEAD         dead letters that have not been redriven or purged
  UNCOMMITTED  offsets from the first open transaction on
  TIMEOUTS     deliveries whose worker did not answer within the lock time
  LOST         unfinished records that retention or DeleteRecords removed
  PROBLEM      what else holds records up, or puts them at risk

UNCOMMITTED, TIMEOUTS and LOST appear unless all three are 0. The last two start from 0 when a partition gets a new leader.`,
	})
}

func writeDescription(w io.Writer, d queue.Description) error {
	trouble := troubleOf(d)
	partitions := output.NewTable(slices.Concat([]string{"TOPIC", "PARTITION"}, countColumns, trouble.names(), []string{"PROBLEM"})...)
	for _, p := range d.Partitions {
		partitions.Row(slices.Concat([]any{p.Topic, p.Partition}, countCells(p.Counts), trouble.cells(p.Uncommitted, p.LockTimeouts, p.Lost), []any{p.Problem})...)
	}
	configs := output.NewTable("CONFIG", "VALUE")
	for _, key := range slices.Sorted(maps.Keys(d.Configs)) {
		configs.Row(key, d.Configs[key])
	}
	err := writeSummaries(w, []queue.Description{d})
	for _, table := range []*output.Table{partitions, configs} {
		fmt.Fprintln(w)
		err = cmp.Or(err, table.Write(w))
	}
	return err
}

type peeked struct {
	State      string          `json:"state"`
	Deliveries int             `json:"deliveries"`
	Due        time.Time       `json:"due,omitzero"`
	BlockedBy  *int64          `json:"blockedBy,omitempty"`
	Cause      string          `json:"cause,omitempty"`
	Record     json.RawMessage `json:"record"` // as from sluice consume -o json

	message queue.Message
}

func newPeek() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "peek QUEUE",
		Short: "Show a queue's first records without delivering them",
		Long:  "Show a queue's first records without delivering them. The table shortens keys and values; -o json has them whole, with the headers.",
	}
	dead := cmd.Flags().Bool("dead", false, "show the dead letters instead")
	limit := cmd.Flags().IntP("max", "n", 10, fmt.Sprintf("show up to `N` records, at most %d", queue.MaxPeek))
	var decoding schema.DecodeFlags
	var selector *pipeline.Selector
	operation[[]peeked]{
		prepare: func(cluster *connect.Flags) (err error) {
			selector, err = decoding.Selector(cmd, cluster, "")
			return err
		},
		run: func(ctx context.Context, c *queue.Client, name string) ([]peeked, error) {
			peek := c.Peek
			if *dead {
				peek = c.PeekDead
			}
			messages, err := peek(ctx, name, *limit)
			if err != nil {
				return nil, err
			}
			if len(messages) == 0 && !*dead {
				warnIfNotStarted(ctx, cmd, c, name)
			}
			return peekedRows(ctx, messages, selector)
		},
		text:       func(w io.Writer, rows []peeked) error { return writePeeked(w, rows, *dead) },
		incomplete: func([]peeked) error { return selector.Err() },
	}.bind(cmd)
	decoding.Add(cmd)
	return cmd
}

func peekedRows(ctx context.Context, messages []queue.Message, selector *pipeline.Selector) ([]peeked, error) {
	rows := []peeked{}
	for _, m := range messages {
		choice, err := selector.Select(ctx, m.Record)
		if err != nil {
			return nil, err
		}
		m.Record = choice.Record
		line, err := recordjson.AppendDecoded(nil, choice.Decoded)
		if err != nil {
			return nil, err
		}
		rows = append(rows, peeked{m.State, m.Deliveries, m.Due.UTC(), m.BlockedBy, m.Cause, line, m})
	}
	return rows, nil
}

func writePeeked(w io.Writer, rows []peeked, dead bool) error {
	detailColumn := "DUE"
	if dead {
		detailColumn = "CAUSE"
	}
	table := output.NewTable("PARTITION", "OFFSET", "STATE", "DELIVERIES", detailColumn, "KEY", "VALUE")
	for _, row := range rows {
		m, detail := row.message, row.Cause
		if !row.Due.IsZero() {
			detail = row.Due.Format(time.RFC3339)
		}
		if row.BlockedBy != nil {
			detail = fmt.Sprint("after offset ", *row.BlockedBy)
		}
		table.Row(m.Partition, m.Offset, m.State, m.Deliveries, detail, brief.Text(m.Key, shownBytes), brief.Text(m.Value, shownBytes))
	}
	return table.Write(w)
}

// shownBytes is how much of a key or a value a table shows.
const shownBytes = 60
