package config

// A shorter retention deletes records within minutes, so the commands name them first.

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/client/queue"
	"sluice/client/retention"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/output"
)

// WarnOfLoss names on standard error the records that changes of a topic's or a broker's configs
// would delete, and the jobs that those of a queue's would drop or reorder.
func WarnOfLoss(ctx context.Context, cmd *cobra.Command, c *connect.Client, kind, name string, changes []kadm.AlterConfig) {
	change := retention.Change{Source: kmsg.ConfigSourceDynamicBrokerConfig, Configs: changes}
	switch {
	case kind == "group":
		for _, warning := range queue.NewClient(c.Client).Forecast(ctx, name, valuesOf(changes)) {
			output.Warn(cmd.ErrOrStderr(), warning)
		}
		change.Source = kmsg.ConfigSourceGroupConfig
		change.Group = name
	case kind == "topic":
		change.Source = kmsg.ConfigSourceDynamicTopicConfig
		change.Topic = name
	case name == defaultBroker:
		change.Source = kmsg.ConfigSourceDynamicDefaultBrokerConfig
	}
	for _, warning := range retention.Check(ctx, c.Client, change).Warnings() {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning:", output.Clean(warning))
	}
}

// valuesOf returns changes by the config's name, with "" for a removal.
func valuesOf(changes []kadm.AlterConfig) map[string]string {
	values := map[string]string{}
	for _, change := range changes {
		values[change.Name] = client.Text(change.Value)
	}
	return values
}
