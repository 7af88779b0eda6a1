package plan

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"sluice/internal/addon/bucket/logcopy"
)

// commands has what testdata/*.txt can run. Each returns the lines of its result.
var commands = map[string]func(*testing.T, *datadriven.TestData) []string{
	"restore":  runRestore,
	"fit":      runFit,
	"copy":     runCopy,
	"age":      runAge,
	"groups":   runGroups,
	"schemas":  runSchemas,
	"metadata": runMetadata,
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

func restoreOf(d *datadriven.TestData) Restore {
	return Restore{
		DryRun: d.HasArg("dry-run"), AcceptLoss: d.HasArg("accept-loss"), ReadOnly: d.HasArg("read-only"), Whole: !d.HasArg("topics"),
		Pinned: d.HasArg("pinned"), HasState: !d.HasArg("no-state"), OwnState: d.HasArg("own-state"), Damaged: d.HasArg("damaged"),
	}
}

func runRestore(t *testing.T, d *datadriven.TestData) (lines []string) {
	r := restoreOf(d)
	var age string
	d.MaybeScanArgs(t, "repair", &age)
	r.Repair, r.NothingMissing = Age(age), d.HasArg("nothing-missing")
	if d.HasArg("acls") {
		return strings.FieldsFunc(UnenforcedACLs(1, d.HasArg("authorizer")), func(r rune) bool { return r == '\n' })
	}
	if r.Refused() {
		lines = append(lines, "refused")
	}
	if r.KeepsSecurity() {
		lines = append(lines, "keeps its security")
	}
	for _, steps := range [][]Step{r.Steps(), r.FinalSteps(d.HasArg("failed"))} {
		if len(steps) > 0 {
			lines = append(lines, strings.Trim(fmt.Sprint(steps), "[]"))
		}
	}
	return lines
}

// runFit reads a line for each topic, which has three replicas: NAME [exists] [same-id] [diverged].
func runFit(t *testing.T, d *datadriven.TestData) (lines []string) {
	brokers := 3
	d.MaybeScanArgs(t, "brokers", &brokers)
	var topics []Topic
	for _, words := range rows(d) {
		has := func(word string) bool { return slices.Contains(words, word) }
		topics = append(topics, Topic{Name: words[0], Replicas: 3, Exists: has("exists"), SameID: has("same-id"), Diverged: has("diverged")})
	}
	fit := restoreOf(d).Fit(topics, int16(brokers))
	for _, name := range slices.Sorted(maps.Keys(fit.Replicas)) {
		lines = append(lines, fmt.Sprintf("restore %s replicas=%d", name, fit.Replicas[name]))
	}
	return slices.Concat(lines, fit.Failures, fit.Losses)
}

// runCopy describes a log that lacks records of its copy, which ends at offset 10.
func runCopy(t *testing.T, d *datadriven.TestData) []string {
	l := CopiedLog{Stored: logcopy.Copy{EndOffset: 10, Writable: d.HasArg("was-writable")}, Rewound: d.HasArg("rewound"), GivenUp: d.HasArg("given-up")}
	d.MaybeScanArgs(t, "mirror", (*string)(&l.Mirror))
	d.MaybeScanArgs(t, "end", &l.EndOffset)
	return []string{map[logcopy.LossRule]string{logcopy.Fail: "fail", logcopy.Keep: "keep", logcopy.Replace: "replace"}[l.OnLoss()]}
}
