// Package group implements `sluice group`.
// It works with any Kafka cluster. A command opens its own client and shares no state.
package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/cmd/sluice/internal/cli/complete"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
)

// NewCommand is `sluice group`.
func NewCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "group",
		Short: "List, describe, reset and delete consumer, share and streams groups",
		Args:  exit.Args(cobra.NoArgs),
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newListCommand(), newDescribeCommand(), newResetCommand(), newDeleteCommand())
	return cmd
}

// listedGroup is a row of `sluice group list`.
type listedGroup struct {
	Group       string `json:"group"`
	State       string `json:"state"`
	Type        string `json:"type"`
	Protocol    string `json:"protocolType"`
	Coordinator int32  `json:"coordinator"`
}

// groupStates lists the states of all group types.
var groupStates = []string{"Empty", "Stable", "PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling", "NotReady", "Dead"}

func checkGroupStates(states []string) error {
	for _, state := range states {
		if !slices.ContainsFunc(groupStates, func(known string) bool { return strings.EqualFold(state, known) }) {
			return exit.Usagef("--state %s: want one of %s", state, strings.Join(groupStates, ", "))
		}
	}
	return nil
}

func newListCommand() *cobra.Command {
	var f connect.Flags
	var format output.Format
	var states []string
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the groups",
		Example: `  sluice group list
  sluice group list --state Stable,Empty -o json`,
		Args: exit.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := checkGroupStates(states); err != nil {
				return err
			}
			c, ctx, done, err := connect.ForCommand(cmd, &f)
			if err != nil {
				return err
			}
			defer done()
			groups, err := c.Admin.ListGroups(ctx, states...)
			if err != nil {
				return c.Explain(err)
			}
			listed := []listedGroup{}
			for _, g := range groups.Sorted() {
				listed = append(listed, listedGroup{g.Group, g.State, g.GroupType, g.ProtocolType, g.Coordinator})
			}
			return format.Print(cmd.OutOrStdout(), listed, func(w io.Writer) error {
				table := output.NewTable("GROUP", "STATE", "TYPE", "PROTOCOL", "COORDINATOR")
				for _, g := range listed {
					table.Row(g.Group, g.State, g.Type, g.Protocol, g.Coordinator)
				}
				return table.Write(w)
			})
		},
	}
	cmd.Flags().StringSliceVar(&states, "state", nil, "only groups in `STATE`: "+strings.Join(groupStates, ", ")+"; or several with commas")
	format.AddFlag(cmd)
	f.Add(cmd)
	return cmd
}

// describedGroup is the output of `sluice group describe` for one group.
type describedGroup struct {
	Group       string           `json:"group"`
	State       string           `json:"state"`
	Protocol    string           `json:"protocol"`
	Coordinator int32            `json:"coordinator"`
	TotalLag    int64            `json:"totalLag"`
	Members     []groupMember    `json:"members"`
	Partitions  []groupPartition `json:"partitions"`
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
	var f connect.Flags
	var format output.Format
	cmd := &cobra.Command{
		Use:   "describe GROUP...",
		Short: "Show members, committed offsets and lag of groups",
		Long: `Show members, committed offsets and lag of groups. LAG is how many records are between the committed offset and the end
of the partition. For a share group, COMMITTED is the first unfinished offset, and LAG leaves out finished records.`,
		Example: `  sluice group describe readers
  sluice group describe readers -o json`,
		Args:              exit.Args(cobra.MinimumNArgs(1)),
		ValidArgsFunction: complete.Groups(&f),
		RunE: func(cmd *cobra.Command, groups []string) error {
			c, ctx, done, err := connect.ForCommand(cmd, &f)
			if err != nil {
				return err
			}
			defer done()
			described := []describedGroup{}
			var errs []error
			for _, group := range groups {
				d, err := describeGroup(ctx, c, group)
				if err != nil {
					errs = append(errs, err)
					continue
				}
				described = append(described, d)
			}
			return errors.Join(format.Print(cmd.OutOrStdout(), described, func(w io.Writer) error {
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
	format.AddFlag(cmd)
	f.Add(cmd)
	return cmd
}

func describeGroup(ctx context.Context, c *connect.Client, group string) (describedGroup, error) {
	lags, err := c.Admin.Lag(ctx, group)
	if err != nil {
		return describedGroup{}, c.Explain(err)
	}
	l := lags[group]
	if errors.Is(l.DescribeErr, kerr.GroupIDNotFound) {
		return describeNonClassicGroup(ctx, c, group)
	}
	if err := refusedGroup(c, "describe", group, cmp.Or(l.DescribeErr, l.FetchErr), ""); err != nil {
		return describedGroup{}, err
	}
	// Brokers before Kafka 4.0 report an unknown group as Dead.
	if l.State == "Dead" && len(l.Lag) == 0 {
		return describedGroup{}, refusedGroup(c, "describe", group, kerr.GroupIDNotFound, "")
	}
	d := describedGroup{
		Group: group, State: l.State, Protocol: l.Protocol, Coordinator: l.Coordinator.NodeID, TotalLag: l.Lag.Total(),
		Members: []groupMember{}, Partitions: []groupPartition{},
	}
	for _, m := range l.Members {
		row := groupMember{MemberID: m.MemberID, ClientID: m.ClientID, Host: m.ClientHost}
		if m.InstanceID != nil {
			row.InstanceID = *m.InstanceID
		}
		if a, ok := m.Assigned.AsConsumer(); ok {
			for _, t := range a.Topics {
				row.Partitions += len(t.Partitions)
			}
		}
		d.Members = append(d.Members, row)
	}
	for _, p := range l.Lag.Sorted() {
		row := groupPartition{Topic: p.Topic, Partition: p.Partition, Committed: p.Commit.At, End: p.End.Offset, Lag: p.Lag}
		if p.Member != nil {
			row.MemberID, row.ClientID = p.Member.MemberID, p.Member.ClientID
		}
		if p.Err != nil {
			row.End, row.Error = -1, c.Explain(p.Err).Error()
		}
		d.Partitions = append(d.Partitions, row)
	}
	return d, nil
}

func (d describedGroup) write(w io.Writer) error {
	fmt.Fprintf(w, "%s  %s  %s  coordinator %d  total lag %d\n", output.Clean(d.Group), d.State, output.Count(len(d.Members), "member"), d.Coordinator, d.TotalLag)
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
	return table.Write(w)
}

// refusedGroup explains a failed group operation, with advice for the common errors.
func refusedGroup(c *connect.Client, verb, group string, err error, message string) error {
	switch {
	case errors.Is(err, kerr.GroupIDNotFound):
		return exit.With(exit.NotFound, fmt.Errorf("the group %s does not exist; `sluice group list` shows those that do", group))
	case errors.Is(err, kerr.NonEmptyGroup), errors.Is(err, kerr.UnknownMemberID):
		return fmt.Errorf("cannot %s the group %s while it has members: stop its consumers first; `sluice group describe %s` shows them", verb, group, group)
	}
	return c.Refused(verb+" the group "+group, err, message)
}

// members returns a group's member count and whether the group exists.
func members(ctx context.Context, c *connect.Client, group string) (n int, exists bool, err error) {
	described, err := c.Admin.DescribeGroups(ctx, group)
	if err != nil {
		return 0, false, c.Explain(err)
	}
	g := described[group]
	if errors.Is(g.Err, kerr.GroupIDNotFound) {
		g, exists, err := findConsumerGroup(ctx, c, group)
		return len(g.Members), exists, err
	}
	if g.Err == nil && g.State == "Dead" {
		return 0, false, nil
	}
	return len(g.Members), true, refusedGroup(c, "describe", group, g.Err, g.ErrMessage)
}

func sortedOffsets(offsets kadm.Offsets) []kadm.Offset {
	list := offsets.Sorted()
	slices.SortFunc(list, func(a, b kadm.Offset) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return list
}
