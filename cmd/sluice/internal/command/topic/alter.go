package topic

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/client/queue"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/cmd/sluice/internal/command/config"
)

// alteredTopic is what `sluice topic alter` has done.
type alteredTopic struct {
	Topic      string            `json:"topic"`
	Partitions int               `json:"partitions,omitempty"`
	Set        map[string]string `json:"set,omitempty"`
	Deleted    []string          `json:"deleted,omitempty"`
	DryRun     output.DryRun     `json:"dryRun,omitempty"`
}

func newAlterCommand() *cobra.Command {
	var f connect.Options
	var partitions int
	var set, unset []string
	var dryRun output.DryRun
	cmd := &cobra.Command{
		Use:   "alter TOPIC",
		Short: "Add partitions to a topic, or change its configs",
		Long: `Add partitions to a topic, or change its configs. The partition count cannot decrease. Existing
records do not move, so a key may map to a different partition afterwards.`,
		Example: `  sluice topic alter orders --partitions 6
  sluice topic alter orders --set retention.ms=1d --unset cleanup.policy`,
		Args:              exit.Args(cobra.ExactArgs(1)),
		ValidArgsFunction: connect.CompleteTopics(&f.Flags),
		RunE: func(cmd *cobra.Command, args []string) error {
			topic := args[0]
			changes, err := parseChanges(set, unset)
			if err != nil {
				return err
			}
			if partitions == 0 && len(changes) == 0 {
				return exit.Usagef("nothing to alter: give --partitions N, --set KEY=VALUE or --unset KEY")
			}
			c, ctx, done, err := connect.ForCommand(cmd, &f.Flags)
			if err != nil {
				return err
			}
			defer done()
			if _, err := connect.FindTopic(ctx, c, topic); err != nil {
				return err
			}
			result := alteredTopic{Topic: topic, Partitions: partitions, Deleted: unset, DryRun: dryRun}
			if len(changes) > 0 {
				config.WarnOfLoss(ctx, cmd, c, "topic", topic, changes)
				if err := config.Alter(ctx, c, "topic", topic, changes, dryRun); err != nil {
					return err
				}
				result.Set = map[string]string{}
				for _, change := range changes {
					if change.Op == kadm.SetConfig {
						result.Set[change.Name] = *change.Value
					}
				}
			}
			if partitions != 0 {
				for _, warning := range queue.NewClient(c.Client).ForecastGrowth(ctx, topic) {
					output.Warn(cmd.ErrOrStderr(), warning)
				}
				update := c.Admin.UpdatePartitions
				if dryRun {
					update = c.Admin.ValidateUpdatePartitions
				}
				altered, err := update(ctx, partitions, topic)
				if err == nil {
					err = connect.RefusedTopic(c, "alter", topic, altered[topic].Err, altered[topic].ErrMessage)
				}
				if err != nil {
					if len(changes) > 0 && !dryRun {
						err = errors.Join(err, errors.New("the configs were altered before that"))
					}
					return c.Explain(err)
				}
			}
			return f.Print(cmd.OutOrStdout(), result, func(w io.Writer) error {
				_, err := fmt.Fprintf(w, "%s %s\n", dryRun.Verb("altered", "alter"), topic)
				return err
			})
		},
	}
	flags := cmd.Flags()
	flags.IntVarP(&partitions, "partitions", "p", 0, "increase the partition count to `N`")
	flags.StringArrayVarP(&set, "set", "s", nil, "set a config, `KEY=VALUE`; may be given several times")
	flags.StringArrayVar(&unset, "unset", nil, "revert config `KEY` to the broker's default; may be given several times")
	dryRun.AddFlag(cmd)
	return f.AddTo(cmd)
}

// parseChanges parses the --set and --unset flags.
func parseChanges(set, unset []string) ([]kadm.AlterConfig, error) {
	configs, err := config.ParsePairs("--set", set)
	if err != nil {
		return nil, err
	}
	var changes []kadm.AlterConfig
	for _, key := range slices.Sorted(maps.Keys(configs)) {
		changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: key, Value: configs[key]})
	}
	for _, key := range unset {
		if _, both := configs[key]; both {
			return nil, exit.Usagef("%s is both set and unset", key)
		}
		changes = append(changes, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: key})
	}
	return changes, nil
}
