package mirror

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"sluice/addon/mirror/mirrors"
	"sluice/addon/mirror/status"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/units"
	"sluice/protocol/ext/mirror"
)

func newListCommand() *cobra.Command {
	var f connect.Options
	return f.AddTo(&cobra.Command{
		Use:   "list",
		Short: "List the mirrors with their states and lags",
		Args:  exit.Args(cobra.NoArgs),
		RunE: connect.Connected(&f.Flags, func(ctx context.Context, c *connect.Client, cmd *cobra.Command, _ []string) error {
			all, err := mirrors.List(ctx, c.Client)
			if err != nil {
				return connect.Failure(c, err)
			}
			return f.Print(cmd.OutOrStdout(), all, func(w io.Writer) error {
				table := output.NewTable("NAME", "SOURCE", "STATE", "TOPICS", "LAG", "BEHIND")
				for _, m := range all {
					table.Row(m.Name, strings.Join(m.Seeds, ","), m.State, len(m.Topics), m.LagRecords, behind(m.LagMs))
				}
				return table.Write(w)
			})
		}),
	})
}

func newDescribeCommand() *cobra.Command {
	return onMirror(&cobra.Command{
		Use:   "describe NAME",
		Short: "Show a mirror's progress, and what to do about its failures",
		Long:  "LAG counts the offsets that a copy lacks. BEHIND is the time since it last had all that the source had.",
	}, func(ctx context.Context, s session) error {
		m, err := s.describe(ctx)
		if err != nil {
			return err
		}
		return s.print(m, true)
	})
}

func behind(ms int64) string {
	return (time.Duration(ms) * time.Millisecond).Round(time.Second).String()
}

func writeMirror(w io.Writer, m mirrors.Mirror, partitions bool) error {
	line := func(format string, args ...any) { fmt.Fprintln(w, output.Clean(fmt.Sprintf(format, args...))) }
	line("Mirror:   %s", m.Name)
	line("State:    %s", describeState(m))
	line("Source:   %s", describeSource(m))
	line("Copies:   %s", describeSpec(m))
	if m.Switch == nil && m.Supervised {
		line("Progress: %s and %s; lag %d, %s behind", units.Count(len(m.Topics), "topic"), units.Count(m.Groups, "group"), m.LagRecords, behind(m.LagMs))
	}
	for _, note := range m.Notes {
		line("Note:     %s", note)
	}
	for _, reason := range m.Waiting {
		line("Waiting:  %s", reason)
	}
	if partitions && len(m.Partitions) > 0 {
		line("")
		if err := partitionTable(m).Write(w); err != nil {
			return err
		}
	}
	for _, p := range m.Partitions {
		for _, gap := range p.Skipped {
			line("%s-%d lacks offsets %s, whose loss was accepted", p.Topic, p.Index, gap)
		}
		if !p.State.Failed() && p.Detail != "" {
			line("%s-%d: %s", p.Topic, p.Index, p.Detail)
		}
	}
	if m.Audit != nil && len(m.Audit.Findings) > 0 && (m.Switch != nil || m.State != status.Stopping) {
		line("")
		line("The audit at %s:", time.UnixMilli(m.Audit.AtMs).Format(time.RFC3339))
		writeFindings(w, *m.Audit)
	}
	writeFailures(line, m)
	return nil
}

// writeFailures gives each state's next step once.
func writeFailures(line func(string, ...any), m mirrors.Mirror) {
	failures := m.Failures()
	for len(failures) > 0 {
		state := failures[0].State
		line("")
		for _, f := range failures {
			if f.State == state {
				line("%s: %s: %s", state, f.Subject, f.Detail)
			}
		}
		line("  next: %s", state.NextStep(m.Name))
		failures = slices.DeleteFunc(failures, func(f status.Problem) bool { return f.State == state })
	}
}

func describeState(m mirrors.Mirror) string {
	if (m.Goal == mirror.Drain || m.Spec.Stage != nil && m.Spec.Stage.Goal == mirror.Drain) && m.Switch == nil && m.State == status.Stopping {
		return "stopping while `sluice mirror stop` runs; without that command, it only copies"
	}
	if m.State != status.Stopped {
		return string(m.State)
	}
	how := "after copying everything"
	isLeftOut := func(f status.Finding) bool { return f.Kind == status.LeftOut || f.Kind == status.Hidden }
	switch {
	case m.Switch.Accepted > 0:
		how = "with accepted losses"
	case m.Switch.Forced:
		how = "by force, so the source may have more than it had when last seen"
	case m.Audit != nil && slices.ContainsFunc(m.Audit.Findings, isLeftOut):
		how += " but what the audit lists"
	}
	return fmt.Sprintf("stopped at %s %s; its topics are writable", time.UnixMilli(m.Switch.AtMs).Format(time.RFC3339), how)
}

func describeSource(m mirrors.Mirror) string {
	if m.SourceCluster == "" {
		return strings.Join(m.Seeds, ",")
	}
	return fmt.Sprintf("%s (cluster %s)", strings.Join(m.Seeds, ","), m.SourceCluster)
}

func describeSpec(m mirrors.Mirror) string {
	text := "topics " + strings.Join(m.Spec.Topics, ", ")
	if len(m.Spec.Exclude) > 0 {
		text += " except " + strings.Join(m.Spec.Exclude, ", ")
	}
	if len(m.Spec.ExcludeGroups) > 0 {
		text += "; groups except " + strings.Join(m.Spec.ExcludeGroups, ", ")
	}
	if m.Spec.StartMs > 0 {
		text += "; from " + time.UnixMilli(m.Spec.StartMs).Format(time.RFC3339)
	}
	if m.Spec.FollowPurges != "" {
		text += "; purges: " + string(m.Spec.FollowPurges)
	}
	if m.Spec.ACLs {
		text += "; ACLs"
	}
	if m.Registry != "" {
		text += "; the schemas of " + m.Registry
	}
	if m.Spec.BytesPerSecond > 0 {
		text += "; at most " + output.Bytes(float64(m.Spec.BytesPerSecond)) + "/s"
	}
	return text
}

func partitionTable(m mirrors.Mirror) *output.Table {
	if m.State == status.Stopped {
		table := output.NewTable("TOPIC", "PARTITION", "STOPPED AT", "SOURCE END", "NOT COPIED", "ABORTED TRANSACTIONS")
		for _, p := range m.Partitions {
			table.Row(p.Topic, p.Index, p.End, output.OrNone(p.SourceEnd), lag(p), p.Aborted)
		}
		return table
	}
	table := output.NewTable("TOPIC", "PARTITION", "STATE", "END", "SOURCE END", "LAG", "BEHIND")
	for _, p := range m.Partitions {
		table.Row(p.Topic, p.Index, p.State, p.End, output.OrNone(p.SourceEnd), lag(p), behind(p.LagMs))
	}
	return table
}

// lag is an empty cell while the source's end is unknown.
func lag(p status.Partition) any {
	if p.SourceEnd < 0 {
		return output.OrNone(-1)
	}
	return p.LagRecords
}
