package plan

import (
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"sluice/addon/bucket/logcopy"
)

// commands has what testdata/*.txt can run. Each returns the lines of its result.
var commands = map[string]func(*testing.T, *datadriven.TestData) []string{
	"restore":   runRestore,
	"query":     runQuery,
	"continue":  runContinue,
	"copy":      runCopy,
	"confirm":   runConfirm,
	"logs":      runLogs,
	"age":       runAge,
	"groups":    runGroups,
	"schemas":   runSchemas,
	"metadata":  runMetadata,
	"ownership": runOwnership,
	"limits":    runLimits,
}

func TestPlans(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			lines := commands[d.Cmd](t, d)
			if len(lines) == 0 {
				return "nothing"
			}
			return strings.Join(lines, "\n")
		})
	})
}

// rows returns the words of each line of a case's input.
func rows(d *datadriven.TestData) (all [][]string) {
	for line := range strings.Lines(d.Input) {
		all = append(all, strings.Fields(line))
	}
	return all
}

// runCopy describes a log that lacks records of its copy, which ends at offset 10.
func runCopy(t *testing.T, d *datadriven.TestData) []string {
	l := CopiedLog{Stored: logcopy.Copy{EndOffset: 10, Writable: d.HasArg("was-writable")}, GivenUp: d.HasArg("given-up")}
	d.MaybeScanArgs(t, "mirror", (*string)(&l.Mark.Phase))
	l.Mark.Again = d.HasArg("again")
	if d.HasArg("rewound") || d.HasArg("emptied") {
		l.Rewind = Rewind{LeaderEpoch: 2, Again: d.HasArg("emptied")}
	}
	if d.HasArg("followed") {
		l.Stored.CheckedEpoch = 2
	}
	if d.MaybeScanArgs(t, "cut", &l.LastCut.Offset) {
		l.LastCut.LeaderEpoch = 2
		l.Stored.Parts = []logcopy.Part{{EndOffset: 10, LeaderEpoch: 1}}
	}
	d.MaybeScanArgs(t, "end", &l.EndOffset)
	return []string{map[logcopy.LossRule]string{logcopy.Fail: "fail", logcopy.Keep: "keep", logcopy.Replace: "replace"}[l.OnLoss()]}
}
