package output

import "github.com/spf13/cobra"

// DryRun is the value of --dry-run.
type DryRun bool

// AddFlag gives a command the flag --dry-run.
func (d *DryRun) AddFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar((*bool)(d), "dry-run", false, "show what would change, and change nothing")
}

// Verb returns the words for an action: "deleted" or, in a dry run, "would delete".
func (d DryRun) Verb(past, infinitive string) string {
	if d {
		return "would " + infinitive
	}
	return past
}
