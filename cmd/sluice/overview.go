package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// dailyCommands get a line each in `sluice --help`.
var dailyCommands = []string{"serve", "run", "topic", "produce", "consume", "group", "queue", "schema", "wait", "doctor", "demo"}

// commandSubjects get a line each too, with only the names. A command in neither list is under "other".
var commandSubjects = []struct {
	title string
	names []string
}{
	{"tests", []string{"reset", "fault", "node", "clock", "snapshot", "trace"}},
	{"records", []string{"copy", "transaction", "perf"}},
	{"settings", []string{"config", "apply", "export", "user", "access-key", "acl", "quota", "context"}},
	{"clusters", []string{"cluster", "mirror", "migrate", "format", "random-uuid"}},
	{"recovery", []string{"recover", "restore", "recover-quorum", "repair", "dump"}},
}

const overviewEnd = `
"sluice COMMAND --help" has a command's flags. Those of serve also work without its name.
Commands connect to localhost:9092 unless -b, $SLUICE_BOOTSTRAP or a context selects another Kafka
or Sluice cluster. "sluice schema" takes --schema-registry instead of -b.
Exit codes: 0 success, 1 failure, 2 usage error, 3 unreachable or timeout (1 for wait), 4 not found.
`

// overview prints the usage of the root command, which should fit on one screen.
func overview(root *cobra.Command) error {
	unlisted := map[string]string{} // the description of each command
	for _, cmd := range root.Commands() {
		if cmd.IsAvailableCommand() {
			unlisted[cmd.Name()] = cmd.Short
		}
	}
	var b strings.Builder
	line := func(title, text string) { fmt.Fprintf(&b, "  %-10s %s\n", title, text) }
	b.WriteString("Usage: sluice [COMMAND] [flags]\n\n")
	for _, name := range dailyCommands {
		line(name, unlisted[name])
		delete(unlisted, name)
	}
	b.WriteString("\nMore commands:\n")
	for _, subject := range commandSubjects {
		line(subject.title+":", strings.Join(subject.names, ", "))
		for _, name := range subject.names {
			delete(unlisted, name)
		}
	}
	line("other:", strings.Join(slices.Sorted(maps.Keys(unlisted)), ", "))
	_, err := fmt.Fprint(root.OutOrStderr(), b.String(), overviewEnd)
	return err
}
