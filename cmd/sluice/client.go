package main

import (
	"github.com/spf13/cobra"

	"sluice/cmd/sluice/internal/cli/apply"
	"sluice/cmd/sluice/internal/cli/cluster"
	"sluice/cmd/sluice/internal/cli/config"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/doctor"
	"sluice/cmd/sluice/internal/cli/group"
	"sluice/cmd/sluice/internal/cli/migrate"
	"sluice/cmd/sluice/internal/cli/mirror"
	"sluice/cmd/sluice/internal/cli/probe"
	"sluice/cmd/sluice/internal/cli/queue"
	"sluice/cmd/sluice/internal/cli/record"
	"sluice/cmd/sluice/internal/cli/schema"
	"sluice/cmd/sluice/internal/cli/security"
	"sluice/cmd/sluice/internal/cli/topic"
	"sluice/cmd/sluice/internal/cli/transaction"
)

// newClientCommands are the commands that talk to a broker, Sluice's or Apache Kafka's.
func newClientCommands() []*cobra.Command {
	return []*cobra.Command{
		topic.NewCommand(),
		record.NewProduceCommand(),
		record.NewConsumeCommand(),
		record.NewCopyCommand(),
		group.NewCommand(),
		transaction.NewCommand(),
		queue.NewCommand(),
		schema.NewCommand(),
		config.NewCommand(),
		security.NewQuotaCommand(),
		security.NewUserCommand(),
		security.NewACLCommand(),
		apply.NewApplyCommand(),
		apply.NewExportCommand(),
		cluster.NewCommand(),
		mirror.NewCommand(),
		migrate.NewCommand(),
		record.NewPerfCommand(),
		doctor.NewCommand(programVersion()),
		probe.NewWaitCommand(),
		connect.NewContextCommand(),
	}
}
