package connect

import (
	"context"
	"time"

	"github.com/spf13/cobra"
)

// completionTimeout limits the wait for shell completions.
const completionTimeout = 2 * time.Second

// completer fetches names for shell completion. On error it returns none.
type completer func(ctx context.Context, c *Client) []string

func (of completer) function(f *Flags) cobra.CompletionFunc {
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

// CompleteTopics completes names of topics, internal ones left out.
func CompleteTopics(f *Flags) cobra.CompletionFunc {
	return completer(func(ctx context.Context, c *Client) []string {
		topics, _ := c.Admin.ListTopics(ctx) // none after an error
		return topics.Names()
	}).function(f)
}

// CompleteGroups completes names of groups.
func CompleteGroups(f *Flags) cobra.CompletionFunc {
	return completer(func(ctx context.Context, c *Client) []string {
		groups, err := c.Admin.ListGroups(ctx)
		if err != nil {
			return nil
		}
		return groups.Groups()
	}).function(f)
}
