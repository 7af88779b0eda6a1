package main

import (
	"cmp"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// spellings maps other names of flags to the documented ones, by command: those of Kafka's tools.
var spellings = map[string]map[string]string{
	"sluice serve":                  {"override": "set"},
	"sluice run":                    {"override": "set"},
	"sluice topic create":           {"replication-factor": "replicas", "config": "set"},
	"sluice produce":                {"broker-list": "bootstrap-server", "compression-codec": "compression", "request-required-acks": "acks"},
	"sluice consume":                {"max-messages": "max", "offset": "from"},
	"sluice cluster reassign start": {"replication-factor": "replicas", "reassignment-json-file": "plan", "broker-list": "brokers"},
}

// acceptSpellings makes cmd and its subcommands accept the names in spellings.
func acceptSpellings(cmd *cobra.Command) {
	flags := cmd.Flags()
	if aliases := spellings[cmd.CommandPath()]; aliases != nil {
		flags.SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
			return pflag.NormalizedName(cmp.Or(aliases[name], name))
		})
	}
	if from := flags.Lookup("from"); from != nil && flags.Lookup("from-beginning") == nil {
		flags.AddFlag(&pflag.Flag{Name: "from-beginning", Value: from.Value, NoOptDefVal: "beginning", Hidden: true})
	}
	if flags.Lookup("apply") != nil { // such a command previews unless it is told to act
		flags.Bool("dry-run", false, "show what would change, and change nothing; the default")
		cmd.MarkFlagsMutuallyExclusive("apply", "dry-run")
	}
	for _, sub := range cmd.Commands() {
		acceptSpellings(sub)
	}
}
