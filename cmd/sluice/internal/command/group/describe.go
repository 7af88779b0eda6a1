package group

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"sluice/client"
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
			reader := client.NewReader(readGroups(c, true), len(ids), ids)
			for _, group := range ids {
				now, err := client.Take(ctx, reader, group)
				if err != nil {
					errs = append(errs, err)
					continue
				}
				progress.Made(ctx)
				described = append(described, describeGroup(c, now, earlier[group]))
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

// sighting is a description of a group, with its lag.
type sighting struct {
	group    *groups.Group
	evidence groups.Evidence // empty in an earlier one
	at       time.Time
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
	reader := client.NewReader(readGroups(c, false), len(ids), ids)
	for _, id := range ids {
		if s, err := client.Take(ctx, reader, id); err == nil {
			progress.Made(ctx)
			seen[id] = s
		}
	}
	if len(seen) == 0 {
		return seen, nil
	}
	return seen, clock.Sleep(cmd.Context(), clock.System(), period)
}

// readGroups describes groups that must exist.
func readGroups(c *connect.Client, withEvidence bool) client.Lookup[*sighting] {
	return func(ctx context.Context, ids []string) client.Results[*sighting] {
		var found client.Results[*groups.Group]
		if len(ids) == 1 {
			found = client.ResultsOf(ids, func(id string) (*groups.Group, error) { return findGroup(ctx, c, id) })
		} else {
			found = groups.DescribeListed(ctx, c.Client, ids)
		}
		all := client.Values(found)
		groups.ReadLag(ctx, c.Client, all...)
		var evidence map[string]groups.Evidence
		if withEvidence {
			evidence = groups.ReadEvidence(ctx, c.Client, all...)
		}
		if len(ids) > 1 && ctx.Err() != nil { // one group's silent broker may have cost the others their lag
			return nil
		}
		results := client.Results[*sighting]{}
		for id, r := range found {
			results[id] = client.Result[*sighting]{Value: &sighting{r.Value, evidence[id], time.Now()}, Err: r.Err}
		}
		return results
	}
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

func describeGroup(c *connect.Client, now, earlier *sighting) describedGroup {
	g := now.group
	d := describedGroup{
		Group: g.ID, State: g.State, Protocol: g.Assignor, Coordinator: g.Coordinator.NodeID, TotalLag: max(g.Lag(), 0),
		Members: []groupMember{}, Partitions: []groupPartition{}, Diagnosis: diagnose(g, now.evidence, earlier),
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
	return d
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
