package main

import (
	"cmp"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// kafkaSpellings maps the flag names of Kafka's tools to ours, by command.
var kafkaSpellings = map[string]map[string]string{
	"sluice serve":                  {"override": "set"},
	"sluice topic create":           {"replication-factor": "replicas", "config": "set"},
	"sluice produce":                {"broker-list": "bootstrap-server", "compression-codec": "compression", "request-required-acks": "acks"},
	"sluice consume":                {"max-messages": "max", "offset": "from"},
	"sluice cluster reassign start": {"replication-factor": "replicas", "reassignment-json-file": "plan", "broker-list": "brokers"},
}

// acceptKafkaSpellings makes cmd and its subcommands accept the aliases in kafkaSpellings.
func acceptKafkaSpellings(cmd *cobra.Command) {
	flags := cmd.Flags()
	if aliases := kafkaSpellings[cmd.CommandPath()]; aliases != nil {
		flags.SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
			return pflag.NormalizedName(cmp.Or(aliases[name], name))
		})
	}
	if from := flags.Lookup("from"); from != nil {
		flags.AddFlag(&pflag.Flag{Name: "from-beginning", Value: from.Value, NoOptDefVal: "beginning", Hidden: true})
	}
	for _, sub := range cmd.Commands() {
		acceptKafkaSpellings(sub)
	}
}
