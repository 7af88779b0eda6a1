package cluster

import (
	"fmt"
	"io"

	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/units"
	"sluice/replication/balance"
)

// printPlan is the output of --dry-run.
func (m *mover) printPlan(w io.Writer, plan balance.Plan) error {
	return m.format.Print(w, plan, func(w io.Writer) error {
		if err := writeLoads(w, plan.Brokers); err != nil {
			return err
		}
		fmt.Fprintln(w)
		if err := writeMoves(w, plan.Moves); err != nil {
			return err
		}
		if plan.Waiting != "" {
			fmt.Fprintln(w, "waiting:", output.Clean(plan.Waiting))
		}
		for _, obstacle := range plan.Obstacles {
			fmt.Fprintln(w, "cannot move:", output.Clean(obstacle))
		}
		warn(w, plan.Warnings...)
		_, err := fmt.Fprintf(w, "%s to move, %s to copy; nothing was changed (--dry-run)\n", units.Count(len(plan.Moves), "partition"), output.Bytes(float64(plan.Bytes())))
		return err
	})
}

// warn prints what a command is about to weaken.
func warn(w io.Writer, warnings ...string) {
	for _, warning := range warnings {
		fmt.Fprintln(w, "warning:", output.Clean(warning))
	}
}

func writeLoads(w io.Writer, loads []balance.Load) error {
	table := output.NewTable("BROKER", "RACK", "STATE", "REPLICAS", "LEADERS", "SIZE", "DISK")
	for _, b := range loads {
		change := func(text func(balance.Share) string) string {
			if before, after := text(b.Before), text(b.After); before != after {
				return before + " -> " + after
			}
			return text(b.Before)
		}
		state := string(b.State)
		if b.Cordoned {
			state += ", cordoned"
		}
		table.Row(b.ID, b.Rack, state,
			change(func(s balance.Share) string { return fmt.Sprint(s.Replicas) }),
			change(func(s balance.Share) string { return fmt.Sprint(s.Leaders) }),
			change(func(s balance.Share) string { return output.Bytes(float64(s.Bytes)) }),
			change(func(s balance.Share) string {
				if s.Disk < 0 {
					return ""
				}
				return fmt.Sprint(s.Disk, "%")
			}))
	}
	return table.Write(w)
}

func writeMoves(w io.Writer, moves []balance.Move) error {
	if len(moves) == 0 {
		return nil
	}
	table := output.NewTable("TOPIC", "PARTITION", "BEFORE", "AFTER", "COPIES", "REASON")
	for _, move := range moves {
		before, after := output.JoinIDs(move.Before), output.JoinIDs(move.Replicas)
		if t := move.Transfer; t != nil {
			before, after = fmt.Sprintf("%d:%s", t.Broker, t.From), fmt.Sprintf("%d:%s", t.Broker, t.To)
		}
		table.Row(move.Topic, move.Partition, before, after, output.Bytes(float64(move.Bytes)), string(move.Reason))
	}
	return table.Write(w)
}
