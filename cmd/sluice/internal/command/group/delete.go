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

	"sluice/client/groups"
	"sluice/client/queue"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
)

// deletedGroup is the output of `sluice group delete` for one group.
type deletedGroup struct {
	Group   string   `json:"group"`
	Topics  []string `json:"topics,omitempty"` // whose offsets were to be deleted, instead of the group
	Deleted bool     `json:"deleted"`
	Error   string   `json:"error,omitempty"`
	found   bool     // there was something to delete
}

func newDeleteCommand() *cobra.Command {
	var f connect.Options
	var topics []string
	var ifExists bool
	var dryRun output.DryRun
	cmd := &cobra.Command{
		Use:   "delete GROUP...",
		Short: "Delete groups that have no members, and their committed offsets",
		Example: `  sluice group delete readers
  sluice group delete readers --topic orders`,
		Args:              exit.Args(cobra.MinimumNArgs(1)),
		ValidArgsFunction: connect.CompleteGroups(&f.Flags),
		RunE: func(cmd *cobra.Command, names []string) error {
			if slices.Contains(topics, "") {
				return exit.Usagef("the name of the topic is empty")
			}
			c, ctx, done, err := connect.ForCommand(cmd, &f.Flags)
			if err != nil {
				return err
			}
			defer done()
			results := []deletedGroup{}
			var errs []error
			queues := queue.NewClient(c.Client)
			report := func(group, warning string, err error) {
				if err == nil {
					output.Warn(cmd.ErrOrStderr(), warning)
				}
				result := deletedGroup{Group: group, Topics: topics, Deleted: err == nil && !bool(dryRun), found: err == nil}
				if err != nil && (!ifExists || exit.Code(err) != exit.NotFound) {
					result.Error = err.Error()
					errs = append(errs, err)
				}
				results = append(results, result)
			}
			switch {
			case len(topics) > 0:
				for _, group := range names {
					warning, err := deleteOffsets(ctx, c, group, topics, ifExists, dryRun)
					report(group, warning, err)
				}
			case bool(dryRun):
				warnings := queues.PreviewDeleteGroups(ctx, names)
				for _, group := range names {
					report(group, warnings[group], checkDeletable(ctx, c, group))
				}
			default:
				deleted, err := queues.DeleteNamedGroups(ctx, names...)
				if err != nil {
					return c.Explain(err)
				}
				for _, g := range deleted {
					report(g.Group, g.Warning, refusedGroup(c, "delete", g.Group, g.Err, g.ErrMessage))
				}
			}
			return errors.Join(f.Print(cmd.OutOrStdout(), results, func(w io.Writer) error {
				for _, r := range results {
					switch verb := dryRun.Verb("deleted", "delete"); {
					case r.found && len(topics) > 0:
						fmt.Fprintf(w, "%s the offsets of %s from %s\n", verb, strings.Join(topics, ", "), output.Clean(r.Group))
					case r.found:
						fmt.Fprintf(w, "%s %s\n", verb, output.Clean(r.Group))
					case r.Error == "":
						fmt.Fprintf(w, "%s has nothing to delete\n", output.Clean(r.Group))
					}
				}
				return nil
			}), errors.Join(errs...))
		},
	}
	cmd.Flags().StringArrayVarP(&topics, "topic", "t", nil, "keep the group, and delete only its offsets in `TOPIC`; may be given several times")
	cmd.Flags().BoolVar(&ifExists, "if-exists", false, "succeed when a group, or its offsets in a topic, do not exist")
	dryRun.AddFlag(cmd)
	_ = cmd.RegisterFlagCompletionFunc("topic", connect.CompleteTopics(&f.Flags)) // the flag exists
	return f.AddTo(cmd)
}

// checkDeletable foresees the answer of DeleteGroups, which cannot validate.
func checkDeletable(ctx context.Context, c *connect.Client, id string) error {
	g, err := findGroup(ctx, c, id)
	if err == nil && len(g.Members) > 0 {
		return refusedGroup(c, "delete", id, kerr.NonEmptyGroup, "")
	}
	if err != nil {
		return err
	}
	return queue.NewClient(c.Client).CheckNotRedrive(ctx, id)
}

// deleteOffsets deletes a group's offsets in the topics. Without ifExists, it deletes none if a topic
// has none.
func deleteOffsets(ctx context.Context, c *connect.Client, id string, topics []string, ifExists bool, dryRun output.DryRun) (warning string, _ error) {
	g, err := findGroup(ctx, c, id)
	if err != nil {
		return "", err
	}
	if err := queue.NewClient(c.Client).CheckNotRedrive(ctx, id); err != nil {
		return "", err
	}
	stored := g.Stored()
	var partitions kadm.TopicsSet
	var missing error
	for _, topic := range topics {
		if len(stored[topic]) == 0 {
			missing = cmp.Or(missing, exit.With(exit.NotFound, fmt.Errorf("the group %s has no offsets in %s", output.Clean(id), output.Clean(topic))))
			continue
		}
		partitions.Add(topic, stored[topic]...)
	}
	if missing != nil && (!ifExists || len(partitions) == 0) {
		return "", missing
	}
	queues := queue.NewClient(c.Client)
	switch {
	case bool(dryRun):
		return queues.PreviewDeleteGroups(ctx, []string{id}, topics...)[id], nil
	case g.Type == groups.Share:
		results, warning, err := queues.DeleteShareOffsets(ctx, id, partitions.Topics()...)
		for _, topic := range topics {
			err = cmp.Or(err, results[topic])
		}
		return warning, refusedGroup(c, "delete offsets of", id, err, "")
	}
	results, err := c.Admin.DeleteOffsets(ctx, id, partitions)
	return "", refusedGroup(c, "delete offsets of", id, cmp.Or(err, results.Error()), "")
}
