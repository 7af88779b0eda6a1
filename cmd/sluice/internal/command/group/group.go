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
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/client"
	"sluice/client/groups"
	"sluice/client/queue"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/progress"
	"sluice/internal/shell"
	"sluice/protocol/ext/queuewire"
)

// NewCommand is `sluice group`.
func NewCommand() *cobra.Command {
	return exit.Parent(&cobra.Command{
		Use:   "group",
		Short: "List, describe, reset and delete consumer, share and streams groups",
	}, newListCommand(), newDescribeCommand(), newResetCommand(), newDeleteCommand())
}

// listedGroup is a row of `sluice group list`.
type listedGroup struct {
	Group       string `json:"group"`
	State       string `json:"state"`
	Type        string `json:"type"`
	Protocol    string `json:"protocolType"`
	Coordinator int32  `json:"coordinator"`
	Queue       string `json:"queue,omitempty"` // whose group it is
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
	var f connect.Options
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
			c, ctx, done, err := connect.ForCommand(cmd, &f.Flags)
			if err != nil {
				return err
			}
			defer done()
			found, err := c.Admin.ListGroups(ctx, states...)
			if err != nil {
				return c.Explain(err)
			}
			listed, owners := []listedGroup{}, queue.NewClient(c.Client).Owners(ctx, found)
			for _, g := range found.Sorted() {
				listed = append(listed, listedGroup{g.Group, g.State, g.GroupType, g.ProtocolType, g.Coordinator, owners[g.Group]})
			}
			return f.Print(cmd.OutOrStdout(), listed, func(w io.Writer) error {
				columns := []string{"GROUP", "STATE", "TYPE", "PROTOCOL", "COORDINATOR"}
				if len(owners) > 0 {
					columns = append(columns, "QUEUE")
				}
				table := output.NewTable(columns...)
				for _, g := range listed {
					table.Row([]any{g.Group, g.State, g.Type, g.Protocol, g.Coordinator, g.Queue}[:len(columns)]...)
				}
				return table.Write(w)
			})
		},
	}
	cmd.Flags().StringSliceVar(&states, "state", nil, "only groups in `STATE`: "+strings.Join(groupStates, ", ")+"; or several with commas")
	return f.AddTo(cmd)
}

// refusedGroup explains a failed group operation, with advice for the common errors.
func refusedGroup(c *connect.Client, verb, group string, err error, message string) error {
	group = output.Clean(group)
	switch {
	case errors.Is(err, kerr.GroupIDNotFound):
		return exit.With(exit.NotFound, fmt.Errorf("the group %s does not exist; `sluice group list` shows those that do", group))
	case errors.Is(err, kerr.NonEmptyGroup) && message == queuewire.GroupIsNeeded:
		return fmt.Errorf("cannot %s the group %s, because its queue would repeat finished jobs: `sluice queue delete %s` deletes both",
			verb, group, shell.Operand(cmp.Or(queuewire.RedrivenQueue(group), group)))
	case errors.Is(err, kerr.NonEmptyGroup), errors.Is(err, kerr.UnknownMemberID):
		return fmt.Errorf("cannot %s the group %s while it has members: stop its consumers first; `sluice group describe %s` shows them", verb, group, shell.Operand(group))
	}
	if refusal, ok := errors.AsType[*client.Error](err); ok { // the code alone may say something else
		message = cmp.Or(message, refusal.Message)
	}
	return c.Refused(verb+" the group "+group, err, message)
}

// findGroup describes a group that must exist.
func findGroup(ctx context.Context, c *connect.Client, id string) (*groups.Group, error) {
	g, err := groups.Describe(ctx, c.Client, id)
	if err != nil {
		return nil, connect.Failure(c, err)
	}
	progress.Made(ctx) // a command may name any number of groups
	if !g.Exists() {
		return nil, refusedGroup(c, "describe", id, kerr.GroupIDNotFound, "")
	}
	return g, nil
}
