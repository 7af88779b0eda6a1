package main

import (
	"testing"

	"github.com/spf13/pflag"

	"sluice/cmd/sluice/internal/docgen"
)

// TestFlags_OneIdeaHasOneFlag holds new commands to the names in docs/start/usage.md.
func TestFlags_OneIdeaHasOneFlag(t *testing.T) {
	shorthands := map[string]string{"topic": "t", "group": "g", "partition": "p", "max": "n", "output": "o"}
	for _, cmd := range docgen.DocumentedCommands(newRootCommand()) {
		flags := cmd.Flags()
		flags.VisitAll(func(f *pflag.Flag) {
			if want, common := shorthands[f.Name]; common && f.Shorthand != want {
				t.Errorf("%s: --%s is not -%s", cmd.CommandPath(), f.Name, want)
			}
			if f.Shorthand == "n" && f.Name != "max" && f.Name != "records" {
				t.Errorf("%s: -n is neither --max nor --records", cmd.CommandPath())
			}
		})
		if cmd.Name() != "delete" || cmd.Parent().Name() == "snapshot" { // a test control
			continue
		}
		if flags.Lookup("dry-run") == nil || flags.Lookup("output") == nil {
			t.Errorf("%s lacks --dry-run or --output", cmd.CommandPath())
		}
		if flags.Lookup("if-exists") == nil && cmd.Parent().Name() != "config" { // which succeeds for a config that is not set
			t.Errorf("%s lacks --if-exists", cmd.CommandPath())
		}
	}
}
