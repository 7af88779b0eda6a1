package redpanda

import (
	"maps"
	"slices"
	"strings"
)

// equivalents maps rpk's other commands to what to use instead. The longest match counts.
var equivalents = map[string]string{
	"acl":                 "use `sluice acl`",
	"acl user":            "use `sluice user`, or a set-up file (SLUICE_INIT)",
	"cluster":             "use `sluice cluster`",
	"cluster config":      "use `sluice config`, or --set of `redpanda start`",
	"cluster logdirs":     "use `kafka-log-dirs`",
	"cluster partitions":  "use `sluice cluster reassign`",
	"cluster quotas":      "use `sluice quota`",
	"cluster self-test":   "use `sluice perf`",
	"cluster txn":         "use `sluice transaction`",
	"config":              "use --set of `redpanda start`",
	"container":           "use `sluice serve --nodes N`",
	"debug":               "use `sluice doctor`",
	"group":               "use `sluice group`",
	"group offset-delete": "use `sluice group delete --topic`",
	"profile":             "use `sluice context`",
	"redpanda":            "use `sluice serve`",
	"redpanda admin":      "use `sluice cluster`",
	"redpanda config":     "use --set of `redpanda start`",
	"redpanda mode":       "set SLUICE_PROFILE to dev or kafka",
	"redpanda stop":       "send SIGTERM to the broker's process",
	"registry":            "use `sluice schema`",
	"security":            "use `sluice acl`",
	"security user":       "use `sluice user`, or a set-up file (SLUICE_INIT)",
	"topic":               "use `sluice topic`",
	"version":             "use `sluice version`",
}

// advice returns the error for an unsupported command. It repeats no argument, because those may
// hold a password.
func advice(args []string) string {
	words, _ := splitCommand(args)
	if slices.Contains(args, "--version") {
		words = []string{"version"}
	}
	for n := len(words); n > 0; n-- {
		if instead, ok := equivalents[strings.Join(words[:n], " ")]; ok {
			return "this is Sluice, whose rpk lacks this command: " + instead
		}
	}
	return "this is Sluice, whose rpk has only " + supported + ": `sluice --help` lists Sluice's own commands"
}

func wantsHelp(args []string) bool {
	return slices.Contains(args, "--help") || slices.Contains(args, "-h")
}

// commandList returns the help for the commands that begin with the words, or "" if none does.
func commandList(words []string) string {
	var list strings.Builder
	for _, name := range slices.Sorted(maps.Keys(commands)) {
		if own := strings.Fields(name); len(own) > len(words) && slices.Equal(own[:len(words)], words) {
			list.WriteString("  rpk " + name + "\n")
		}
	}
	if list.Len() == 0 {
		return ""
	}
	return "This is Sluice, whose rpk has only " + supported + ":\n\n" + list.String() +
		"\n--help after a command lists its flags. `sluice --help` lists Sluice's own commands.\n"
}
