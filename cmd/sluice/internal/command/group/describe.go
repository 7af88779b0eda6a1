package group

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"sluice/client/groups"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/clock"
	"sluice/internal/progress"
	"sluice/internal/units"
)

// describedGroup is the output of `sluice group describe` for one group.
type describedGroup struct {
	Group       string           `json:"group"`
	State       string           `json:"state"`
	Protocol    string           `json:"protocol"`
	Coordinator int32            `json:"coordinator"`
	TotalLag    int64            `json:"totalLag"`
	Members     []groupMember    `json:"members"`
	Partitions  []groupPartition `json:"partitions"`
	Diagnosis   groupDiagnosis   `json:"diagnosis"`
}

// groupDiagnosis has rates and an estimate only after --observe.
type groupDiagnosis struct {
	Causes            []groups.Cause `json:"causes"`
	ProducedPerSecond *float64       `json:"producedPerSecond,omitempty"`
	ConsumedPerSecond *float64       `json:"consumedPerSecond,omitempty"`
	CatchUpMs         int64          `json:"catchUpMs,omitempty"`
}

type groupMember struct {
	MemberID   string `json:"memberId"`
	InstanceID string `json:"instanceId,omitempty"`
	ClientID   string `json:"clientId"`
	Host       string `json:"host"`
	Partitions int    `json:"partitions"`
}

type groupPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed int64  `json:"committedOffset"` // -1: none
	End       int64  `json:"endOffset"`       // exclusive; -1: not known
	Lag       int64  `json:"lag"`             // -1: not known
	MemberID  string `json:"memberId,omitempty"`
	ClientID  string `json:"clientId,omitempty"`
	Error     string `json:"error,omitempty"`
}

func newDescribeCommand() *cobra.Command {
	var f connect.Options
	var period time.Duration
	cmd := &cobra.Command{
		Use:   "describe GROUP...",
		Short: "Show members, committed offsets and lag of groups",
		Long: `Show members, committed offsets and lag of groups. LAG is how many records are between the committed offset and the end
of the partition. For a share group, COMMITTED is the first unfinished offset, and LAG leaves out finished records.

If a group is behind, the command says why. With --observe it looks twice, and can then also find stuck
partitions, compare the group's rate with the producers' and estimate the time to catch up.`,
		Example: `  sluice group describe readers
  sluice group describe readers --observe 15s
  sluice group describe readers -o json`,
		Args:              exit.Args(cobra.MinimumNArgs(1)),
		ValidArgsFunction: connect.CompleteGroups(&f.Flags),
		RunE: func(cmd *cobra.Command, ids []string) error {
			if period != 0 && period < groups.MinPeriod {
				return exit.Usagef("--observe %s: want at least %s, because consumers commit only every few seconds", period, groups.MinPeriod)
			}
			earlier, err := observe(cmd, &f.Flags, ids, period)
			if err != nil {
				return err
			}
			c, ctx, done, err := connect.ForCommand(cmd, &f.Flags)
			if err != nil {
				return err
			}
			defer done()
			described := []describedGroup{}
			var errs []error
			known := groups.NewPrefetch(ctx, c.Client, ids).WithEvidence(ctx, c.Client)
			for _, group := range ids {
				d, err := describeGroup(ctx, c, known, group, earlier[group])
				if err != nil {
					errs = append(errs, err)
					continue
				}
				described = append(described, d)
			}
			return errors.Join(f.Print(cmd.OutOrStdout(), described, func(w io.Writer) error {
				for i, d := range described {
					if i > 0 {
						fmt.Fprintln(w)
					}
					if err := d.write(w); err != nil {
						return err
					}
				}
				return nil
			}), errors.Join(errs...))
		},
	}
	cmd.Flags().DurationVar(&period, "observe", 0, "watch the groups for `DURATION`, to measure their progress")
	return f.AddTo(cmd)
}

// sighting is an earlier description of a group, with its lag.
type sighting struct {
	group *groups.Group
	at    time.Time
}

// observe describes the groups and then waits for the period, if there is one. It leaves a group's
// error for the second description to report.
func observe(cmd *cobra.Command, f *connect.Flags, ids []string, period time.Duration) (map[string]*sighting, error) {
	seen := map[string]*sighting{}
	if period == 0 {
		return seen, nil
	}
	c, ctx, done, err := connect.ForCommand(cmd, f)
	if err != nil {
		return nil, err
	}
	defer done()
	known := groups.NewPrefetch(ctx, c.Client, ids)
	for _, id := range ids {
		if g, err := findWithLag(ctx, c, known, id); err == nil {
			seen[id] = &sighting{g, time.Now()}
		}
	}
	if len(seen) == 0 {
		return seen, nil
	}
	return seen, clock.Sleep(cmd.Context(), clock.System(), period)
}

func findWithLag(ctx context.Context, c *connect.Client, known groups.Prefetch, id string) (g *groups.Group, err error) {
	g = known.Group(id)
	if g == nil {
		g, err = findGroup(ctx, c, id)
		if err != nil {
			return nil, err
		}
	}
	known.ReadLag(ctx, c.Client, g)
	progress.Made(ctx)
	return g, nil
}

func diagnose(g *groups.Group, evidence groups.Evidence, earlier *sighting) groupDiagnosis {
	if earlier != nil {
		evidence.CompareWith(earlier.group, time.Since(earlier.at))
	}
	d := g.Diagnose(evidence)
	shown := groupDiagnosis{Causes: append([]groups.Cause{}, d.Causes...), CatchUpMs: d.CatchUp.Milliseconds()}
	if d.Rates != nil {
		shown.ProducedPerSecond = &d.Rates.Produced
		shown.ConsumedPerSecond = &d.Rates.Consumed
	}
	return shown
}

func describeGroup(ctx context.Context, c *connect.Client, known groups.Prefetch, id string, earlier *sighting) (describedGroup, error) {
	g, err := findWithLag(ctx, c, known, id)
	if err != nil {
		return describedGroup{}, err
	}
	d := describedGroup{
		Group: id, State: g.State, Protocol: g.Assignor, Coordinator: g.Coordinator.NodeID, TotalLag: max(g.Lag(), 0),
		Members: []groupMember{}, Partitions: []groupPartition{}, Diagnosis: diagnose(g, known.ReadEvidence(ctx, c.Client, g), earlier),
	}
	for _, m := range g.Members {
		d.Members = append(d.Members, groupMember{m.ID, m.InstanceID, m.ClientID, m.Host, m.Assigned()})
	}
	for _, p := range g.Partitions {
		row := groupPartition{Topic: p.Topic, Partition: p.Partition, Committed: p.Committed, End: p.End, Lag: p.Lag}
		if p.Owner != nil {
			row.MemberID = p.Owner.ID
			row.ClientID = p.Owner.ClientID
		}
		if p.Err != nil {
			row.Error = c.Explain(p.Err).Error()
		}
		d.Partitions = append(d.Partitions, row)
	}
	return d, nil
}

func (d describedGroup) write(w io.Writer) error {
	fmt.Fprintf(w, "%s  %s  %s  coordinator %d  total lag %d\n", output.Clean(d.Group), d.State, units.Count(len(d.Members), "member"), d.Coordinator, d.TotalLag)
	if len(d.Members) > 0 {
		members := output.NewTable("MEMBER", "INSTANCE", "CLIENT", "HOST", "PARTITIONS")
		for _, m := range d.Members {
			members.Row(m.MemberID, m.InstanceID, m.ClientID, m.Host, m.Partitions)
		}
		if err := members.Write(w); err != nil {
			return err
		}
	}
	if len(d.Partitions) == 0 {
		_, err := fmt.Fprintln(w, "no offsets committed")
		return err
	}
	table := output.NewTable("TOPIC", "PARTITION", "COMMITTED", "END", "LAG", "CLIENT", "PROBLEM")
	for _, p := range d.Partitions {
		table.Row(p.Topic, p.Partition, output.OrNone(p.Committed), output.OrNone(p.End), output.OrNone(p.Lag), p.ClientID, p.Error)
	}
	if err := table.Write(w); err != nil {
		return err
	}
	for _, cause := range d.Diagnosis.Causes {
		fmt.Fprintf(w, "\n%s\n  %s\n", output.Clean(cause.Problem), output.Clean(cause.Advice))
	}
	return nil
}
