// Package admin keeps the released names of the commands that manage a cluster.
//
// Deprecated: the command line is internal to the sluice binary. These names keep working.
package admin

import (
	"github.com/spf13/cobra"

	"sluice/cmd/sluice/internal/cli/cluster"
	"sluice/cmd/sluice/internal/cli/config"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/group"
	"sluice/cmd/sluice/internal/cli/security"
	"sluice/cmd/sluice/internal/cli/topic"
)

func CompleteTopics(f *connect.Flags) cobra.CompletionFunc { return connect.CompleteTopics(f) }

func NewClusterCommand() *cobra.Command { return cluster.NewCommand() }

func NewConfigCommand() *cobra.Command { return config.NewCommand() }

func NewGroupCommand() *cobra.Command { return group.NewCommand() }

func NewTopicCommand() *cobra.Command { return topic.NewCommand() }

func NewUserCommand() *cobra.Command { return security.NewUserCommand() }
