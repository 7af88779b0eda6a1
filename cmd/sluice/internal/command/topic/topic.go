// Package topic implements `sluice topic`.
// It works with any Kafka cluster. A command opens its own client and shares no state.
package topic

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/cmd/sluice/internal/command/config"
	"sluice/internal/units"
)

// NewCommand is `sluice topic`.
func NewCommand() *cobra.Command {
	return exit.Parent(&cobra.Command{
		Use:   "topic",
		Short: "Create, list, describe, alter, purge and delete topics",
	}, newCreateCommand(), newListCommand(), newDescribeCommand(), newAlterCommand(), newPurgeCommand(), newDeleteCommand())
}

// changedTopic is the result of creating or deleting one topic.
type changedTopic struct {
	Topic      string `json:"topic"`
	ID         string `json:"id,omitempty"`
	Partitions int32  `json:"partitions,omitempty"`
	Replicas   int16  `json:"replicas,omitempty"`
	Changed    bool   `json:"changed"`
	Error      string `json:"error,omitempty"`
	exists     bool   // it already existed
}

func newCreateCommand() *cobra.Command {
	var f connect.Options
	var partitions int32
	var replicas int16
	var set []string
	var ifNotExists, dryRun bool
	cmd := &cobra.Command{
		Use:   "create TOPIC...",
		Short: "Create topics",
		Long: `Create topics. The partition count and replication factor default to the broker's num.partitions and
default.replication.factor. On success, clients can produce immediately.`,
		Example: `  sluice topic create orders --partitions 3
  sluice topic create audit --set retention.ms=7d --set cleanup.policy=delete
  sluice topic create orders --if-not-exists`,
		Args: exit.Args(cobra.MinimumNArgs(1)),
		RunE: func(cmd *cobra.Command, topics []string) error {
			configs, err := config.ParsePairs("--set", set)
			if err != nil {
				return err
			}
			c, ctx, done, err := connect.ForCommand(cmd, &f.Flags)
			if err != nil {
				return err
			}
			defer done()
			created, err := client.CreateTopics(ctx, c.Admin, dryRun, partitions, replicas, configs, topics...)
			if err != nil {
				return c.Explain(err)
			}
			var existing map[string]kmsg.MetadataResponseTopic
			if ifNotExists {
				existing = describeExisting(ctx, c, created)
			}
			var results []changedTopic
			var errs []error
			for _, t := range created.Sorted() {
				result := changedTopic{Topic: t.Topic}
				switch {
				case t.Err == nil:
					result.Changed = !dryRun
					result.Partitions = t.NumPartitions
					result.Replicas = t.ReplicationFactor
					if !dryRun {
						result.ID = output.UUID(t.ID)
					}
				case ifNotExists && errors.Is(t.Err, kerr.TopicAlreadyExists):
					result.exists = true
					if is, described := existing[t.Topic]; described {
						result.ID = output.UUID(is.TopicID)
						result.Partitions = int32(len(is.Partitions))
						result.Replicas = int16(len(is.Partitions[0].Replicas))
					}
				default:
					err := c.Refused("create the topic "+t.Topic, t.Err, t.ErrMessage)
					result.Error = err.Error()
					errs = append(errs, err)
				}
				results = append(results, result)
			}
			return errors.Join(f.Print(cmd.OutOrStdout(), results, func(w io.Writer) error {
				for _, r := range results {
					switch {
					case r.Error != "":
					case dryRun && !r.exists:
						fmt.Fprintf(w, "%s could be created\n", r.Topic)
					case r.Changed:
						fmt.Fprintf(w, "created %s, %s\n", r.Topic, units.Count(int(r.Partitions), "partition"))
					default:
						fmt.Fprintf(w, "%s already exists\n", r.Topic)
					}
				}
				return nil
			}), errors.Join(errs...))
		},
	}
	flags := cmd.Flags()
	flags.Int32VarP(&partitions, "partitions", "p", -1, "split each topic into `N` partitions; -1 is the broker's default")
	flags.Int16VarP(&replicas, "replicas", "r", -1, "set the replication factor to `N`; -1 is the broker's default")
	flags.StringArrayVarP(&set, "set", "s", nil, "set a config of the topics, `KEY=VALUE`; may be given several times")
	flags.BoolVar(&ifNotExists, "if-not-exists", false, "succeed without changes if a topic already exists")
	flags.BoolVar(&dryRun, "dry-run", false, "validate the request without creating topics")
	return f.AddTo(cmd)
}

// describeExisting describes the topics that were already there, as far as the user may.
func describeExisting(ctx context.Context, c *connect.Client, created kadm.CreateTopicResponses) map[string]kmsg.MetadataResponseTopic {
	var names []string
	for name, t := range created {
		if errors.Is(t.Err, kerr.TopicAlreadyExists) {
			names = append(names, name)
		}
	}
	described, _ := client.DescribeTopics(ctx, c.Client, names...) // kadm would return none if one is hidden
	existing := map[string]kmsg.MetadataResponseTopic{}
	for _, t := range described {
		if t.ErrorCode == 0 && len(t.Partitions) > 0 {
			existing[client.Text(t.Topic)] = t
		}
	}
	return existing
}

// listedTopic is a row of `sluice topic list`.
type listedTopic struct {
	Topic      string `json:"topic"`
	ID         string `json:"id"`
	Partitions int    `json:"partitions"`
	Replicas   int    `json:"replicas"`
	Internal   bool   `json:"internal"`
}

func newListCommand() *cobra.Command {
	var f connect.Options
	var internal bool
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the topics",
		Example: `  sluice topic list
  sluice topic list --internal -o json`,
		Args: exit.Args(cobra.NoArgs),
		RunE: connect.Connected(&f.Flags, func(ctx context.Context, c *connect.Client, cmd *cobra.Command, _ []string) error {
			list := c.Admin.ListTopics
			if internal {
				list = c.Admin.ListTopicsWithInternal
			}
			topics, err := list(ctx)
			if err != nil {
				return c.Explain(err)
			}
			listed := []listedTopic{}
			for _, t := range topics.Sorted() {
				listed = append(listed, listedTopic{t.Topic, output.UUID(t.ID), len(t.Partitions), t.Partitions.NumReplicas(), t.IsInternal})
			}
			return f.Print(cmd.OutOrStdout(), listed, func(w io.Writer) error {
				table := output.NewTable("TOPIC", "PARTITIONS", "REPLICAS")
				for _, t := range listed {
					table.Row(t.Topic, t.Partitions, t.Replicas)
				}
				return table.Write(w)
			})
		}),
	}
	cmd.Flags().BoolVar(&internal, "internal", false, "include internal topics")
	return f.AddTo(cmd)
}

func newDeleteCommand() *cobra.Command {
	var f connect.Options
	var ifExists bool
	var dryRun output.DryRun
	cmd := &cobra.Command{
		Use:   "delete TOPIC...",
		Short: "Delete topics and all of their records",
		Long:  "Delete topics and all of their records. This cannot be undone and does not ask for confirmation.",
		Example: `  sluice topic delete orders
  sluice topic delete orders audit --if-exists`,
		Args:              exit.Args(cobra.MinimumNArgs(1)),
		ValidArgsFunction: connect.CompleteTopics(&f.Flags),
		RunE: connect.Connected(&f.Flags, func(ctx context.Context, c *connect.Client, cmd *cobra.Command, topics []string) error {
			deleted, err := deleteTopics(ctx, c, topics, dryRun)
			if err != nil {
				return c.Explain(err)
			}
			var results []changedTopic
			var errs []error
			for _, name := range slices.Sorted(maps.Keys(deleted)) { // Sorted orders by topic ID
				t := deleted[name]
				result := changedTopic{Topic: t.Topic, Changed: t.Err == nil && !bool(dryRun), exists: t.Err == nil}
				if t.Err != nil && (!ifExists || !errors.Is(t.Err, kerr.UnknownTopicOrPartition)) {
					err := connect.RefusedTopic(c, "delete", t.Topic, t.Err, t.ErrMessage)
					result.Error = err.Error()
					errs = append(errs, err)
				}
				results = append(results, result)
			}
			return errors.Join(f.Print(cmd.OutOrStdout(), results, func(w io.Writer) error {
				for _, r := range results {
					switch {
					case r.exists:
						fmt.Fprintf(w, "%s %s\n", dryRun.Verb("deleted", "delete"), r.Topic)
					case r.Error == "":
						fmt.Fprintf(w, "%s does not exist\n", r.Topic)
					}
				}
				return nil
			}), errors.Join(errs...))
		}),
	}
	cmd.Flags().BoolVar(&ifExists, "if-exists", false, "succeed when a topic does not exist")
	dryRun.AddFlag(cmd)
	return f.AddTo(cmd)
}

// deleteTopics only looks the topics up in a dry run, because DeleteTopics cannot validate.
func deleteTopics(ctx context.Context, c *connect.Client, topics []string, dryRun output.DryRun) (kadm.DeleteTopicResponses, error) {
	if !dryRun {
		return client.DeleteTopics(ctx, c.Admin, topics...)
	}
	found, err := c.Admin.ListTopicsWithInternal(ctx, topics...)
	results := kadm.DeleteTopicResponses{}
	for name, t := range found {
		results[name] = kadm.DeleteTopicResponse{Topic: name, Err: t.Err}
	}
	return results, err
}
