package main

import (
	"slices"

	"github.com/spf13/cobra"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/local"
	"sluice/cmd/sluice/internal/command/about"
	"sluice/cmd/sluice/internal/command/apply"
	"sluice/cmd/sluice/internal/command/cluster"
	"sluice/cmd/sluice/internal/command/config"
	"sluice/cmd/sluice/internal/command/control"
	"sluice/cmd/sluice/internal/command/doctor"
	"sluice/cmd/sluice/internal/command/dump"
	"sluice/cmd/sluice/internal/command/format"
	"sluice/cmd/sluice/internal/command/group"
	"sluice/cmd/sluice/internal/command/kubernetes"
	"sluice/cmd/sluice/internal/command/migrate"
	"sluice/cmd/sluice/internal/command/mirror"
	"sluice/cmd/sluice/internal/command/probe"
	"sluice/cmd/sluice/internal/command/queue"
	"sluice/cmd/sluice/internal/command/record"
	"sluice/cmd/sluice/internal/command/recovery"
	"sluice/cmd/sluice/internal/command/repair"
	"sluice/cmd/sluice/internal/command/restore"
	"sluice/cmd/sluice/internal/command/schema"
	"sluice/cmd/sluice/internal/command/security"
	"sluice/cmd/sluice/internal/command/serve"
	"sluice/cmd/sluice/internal/command/topic"
	"sluice/cmd/sluice/internal/command/transaction"
	"sluice/cmd/sluice/internal/docgen"
)

// A command is one of the root's children, before its flags are declared.
type command struct {
	name    string // the Name of what declare returns
	declare func() *cobra.Command
}

// commands returns all commands but serve, in the order of the reference.
func commands() []command {
	return []command{
		{"run", serve.NewRunCommand},
		{"demo", serve.NewDemoCommand},
		{"format", format.NewCommand},
		{"random-uuid", format.NewRandomUUIDCommand},
		{"dump", dump.NewCommand},
		{"repair", repair.NewCommand},
		{"recover", func() *cobra.Command { return recovery.NewCommand(local.ParseSettings) }},
		{"recover-quorum", recovery.NewQuorumCommand},
		{"restore", restore.NewCommand},
		{"reset", control.NewResetCommand},
		{"fault", control.NewFaultCommand},
		{"node", control.NewNodeCommand},
		{"clock", control.NewClockCommand},
		{"snapshot", control.NewSnapshotCommand},
		{"trace", control.NewTraceCommand},
		{"topic", topic.NewCommand},
		{"produce", record.NewProduceCommand},
		{"consume", record.NewConsumeCommand},
		{"copy", record.NewCopyCommand},
		{"group", group.NewCommand},
		{"transaction", transaction.NewCommand},
		{"queue", queue.NewCommand},
		{"schema", schema.NewCommand},
		{"config", config.NewCommand},
		{"quota", security.NewQuotaCommand},
		{"user", security.NewUserCommand},
		{"access-key", security.NewAccessKeyCommand},
		{"acl", security.NewACLCommand},
		{"apply", apply.NewApplyCommand},
		{"export", apply.NewExportCommand},
		{"cluster", cluster.NewCommand},
		{"mirror", mirror.NewCommand},
		{"migrate", migrate.NewCommand},
		{"perf", record.NewPerfCommand},
		{"doctor", func() *cobra.Command { return doctor.NewCommand(about.Version()) }},
		{"wait", probe.NewWaitCommand},
		{"context", connect.NewContextCommand},
		{"docs", docgen.NewCommand},
		{"version", about.NewCommand},
		{"kubernetes", kubernetes.NewCommand},
	}
}

// commandsFor returns the commands that args can reach. Declaring the flags of all would take a tenth of
// a broker's start, and a third of a short command's time.
func commandsFor(args []string) []command {
	if len(args) == 0 || args[0] == "serve" {
		return nil
	}
	all := commands()
	i := slices.IndexFunc(all, func(c command) bool { return c.name == args[0] })
	if i < 0 || args[0] == "docs" { // help, completions, suggestions and the reference name the others
		return all
	}
	return all[i : i+1]
}
