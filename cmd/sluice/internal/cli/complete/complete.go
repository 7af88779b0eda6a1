// Package complete fetches the names that a shell completes. It has no state.
package complete

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"sluice/cmd/sluice/internal/cli/connect"
)

// completionTimeout limits the wait for shell completions.
const completionTimeout = 2 * time.Second

// completer fetches names for shell completion. On error it returns none.
type completer func(ctx context.Context, c *connect.Client) []string

func (of completer) function(f *connect.Flags) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
		f.Timeout = min(f.Timeout, completionTimeout)
		ctx := context.Background()
		if cmd.Context() != nil {
			ctx = cmd.Context()
		}
		c, err := f.Open(ctx)
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		defer c.Close()
		bounded, cancel := c.Bound(ctx)
		defer cancel()
		return of(bounded, c), cobra.ShellCompDirectiveNoFileComp
	}
}

// Topics completes names of topics, internal ones left out.
func Topics(f *connect.Flags) cobra.CompletionFunc {
	return completer(func(ctx context.Context, c *connect.Client) []string {
		topics, err := c.Admin.ListTopics(ctx)
		if err != nil {
			return nil
		}
		return topics.Names()
	}).function(f)
}

// Groups completes names of groups.
func Groups(f *connect.Flags) cobra.CompletionFunc {
	return completer(func(ctx context.Context, c *connect.Client) []string {
		groups, err := c.Admin.ListGroups(ctx)
		if err != nil {
			return nil
		}
		return groups.Groups()
	}).function(f)
}
