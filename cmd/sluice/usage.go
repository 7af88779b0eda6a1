package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/output"
)

// usage prints a command's usage. Unlike cobra's default, it keeps commands in definition order and
// lists the connection flags separately.
func usage(cmd *cobra.Command) error {
	if !cmd.HasParent() {
		return overview(cmd)
	}
	var b strings.Builder
	b.WriteString("Usage:\n")
	if cmd.Runnable() && !cmd.HasAvailableSubCommands() {
		fmt.Fprintf(&b, "  %s\n", cmd.UseLine())
	}
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(&b, "  %s COMMAND [flags]\n", cmd.CommandPath())
	}
	if cmd.HasExample() {
		fmt.Fprintf(&b, "\nExamples:\n%s\n", cmd.Example)
	}
	writeCommands(&b, cmd)
	own, connection := splitFlags(cmd)
	writeFlags(&b, "Flags:", own)
	writeFlags(&b, "Connection:", connection)
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(&b, "\nMore: %s COMMAND --help\n", cmd.CommandPath())
	}
	_, err := fmt.Fprint(cmd.OutOrStderr(), b.String())
	return err
}

func writeCommands(b *strings.Builder, cmd *cobra.Command) {
	if !cmd.HasAvailableSubCommands() {
		return
	}
	b.WriteString("\nCommands:\n")
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			fmt.Fprintf(b, "  %-*s  %s\n", sub.NamePadding(), sub.Name(), sub.Short)
		}
	}
}

func splitFlags(cmd *cobra.Command) (own, connection *pflag.FlagSet) {
	own, connection = pflag.NewFlagSet("", pflag.ContinueOnError), pflag.NewFlagSet("", pflag.ContinueOnError)
	own.SortFlags = false
	connection.SortFlags = false
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		switch {
		case !output.IsInHelp(f):
		case f.Annotations[connect.Annotation] != nil:
			connection.AddFlag(f)
		default:
			own.AddFlag(f)
		}
	})
	return own, connection
}

func writeFlags(b *strings.Builder, title string, flags *pflag.FlagSet) {
	if text := output.FlagUsages(flags, 0); text != "" {
		fmt.Fprintf(b, "\n%s\n%s", title, text)
	}
}
