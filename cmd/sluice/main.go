// Command sluice is a broker that speaks Apache Kafka's protocol, and the tools that go with it.
//
// Java accepts certificates with a negative serial number, and old trust stores hold some.
//
//go:debug x509negativeserial=1
package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/cmd/sluice/internal/command/about"
	"sluice/cmd/sluice/internal/command/serve"
	"sluice/cmd/sluice/internal/standin/kafkatool"
	"sluice/cmd/sluice/internal/standin/redpanda"
)

// version is set by the Makefile.
var version string

func main() {
	about.Stamp = version
	cobra.EnableCommandSorting = false // list commands in order of typical use
	process := kafkatool.Process{In: os.Stdin, Out: os.Stdout, Err: os.Stderr, Environ: os.Environ(), Start: time.Now(), Sluice: execute}
	if code, isTool := kafkatool.Run(context.Background(), os.Args, process); isTool {
		os.Exit(code)
	}
	rpk := redpanda.Process{In: os.Stdin, Out: os.Stdout, Err: os.Stderr, Getenv: os.Getenv, Local: serve.ReadRedpandaAddresses, Start: serve.StartRedpanda}
	if code, isRPK := redpanda.RunRPK(context.Background(), os.Args, rpk); isRPK {
		os.Exit(code)
	}
	if err := execute(os.Args[1:]...); err != nil {
		if !exit.IsSilent(err) {
			fmt.Fprintln(os.Stderr, "sluice:", output.CleanLines(err.Error()))
		}
		os.Exit(exit.Code(err))
	}
}

func execute(args ...string) error {
	root := newRootCommandFor(args)
	root.SetArgs(args)
	return root.ExecuteContext(context.Background())
}

func newRootCommandFor(args []string) *cobra.Command {
	serve := serve.NewCommand()
	var asksVersion bool
	root := &cobra.Command{
		Use:   "sluice",
		Short: "A Kafka-compatible broker in one binary",
		Long: `Sluice is a broker that existing Kafka clients and tools use unchanged. Without a command it runs
one node on localhost:9092, with a web console on http://localhost:9644.`,
		Args:          exit.Args(cobra.NoArgs),
		SilenceErrors: true,
		SilenceUsage:  true,
		RunE: func(cmd *cobra.Command, args []string) error {
			if asksVersion {
				return about.Print(cmd, output.Text)
			}
			return serve.RunE(cmd, args)
		},
	}
	root.Flags().AddFlagSet(serve.Flags())
	// cobra's Version uses text/template, which stops the linker from removing unused methods: a
	// sixth of the binary.
	root.Flags().BoolVar(&asksVersion, "version", false, "print the version of this program")
	root.AddCommand(serve)
	for _, c := range commandsFor(args) {
		root.AddCommand(c.declare())
	}
	addGenerated(root)
	acceptSpellings(root)
	readValuesAlike(root)
	root.SetUsageFunc(usage)
	root.SetFlagErrorFunc(exit.Flags)
	return root
}

// addGenerated adds cobra's completion and help commands, and makes them reject unknown arguments.
func addGenerated(root *cobra.Command) {
	root.InitDefaultCompletionCmd()
	root.InitDefaultHelpCmd()
	for _, cmd := range root.Commands() {
		switch cmd.Name() {
		case "completion":
			exit.Parent(cmd)
		case "help":
			cmd.Run = nil
			cmd.RunE = func(_ *cobra.Command, args []string) error {
				asked, rest, err := root.Find(args)
				if err != nil || len(rest) > 0 {
					return exit.Usagef("there is no command %s: `sluice --help` lists them", strings.Join(args, " "))
				}
				asked.InitDefaultHelpFlag()
				return asked.Help()
			}
		}
	}
}
