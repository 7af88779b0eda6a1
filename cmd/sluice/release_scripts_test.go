package main

// A change that breaks a command tends to edit the script that notices. With -release, the script
// tests therefore run the scripts of the last release, which no change can edit. The part "upgrade"
// sets that flag.

import (
	"flag"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
)

var releaseSource = flag.String("release", "", "run the command scripts of the release whose source is in this directory")

// liftedRefusals has, for each script, the commands that the last release refuses and this build
// carries out. They are left out, because the rest of the script expects them to have had no effect.
// So are the listed checks, which depend on such a failure. Empty it after a release.
var liftedRefusals = map[string][]string{
	"cli/queue.txtar": {"exits 2 queue create bad --max-backoff 1m"},
}

// upgradeSteps has, for each script, the commands that the last release carries out and this build refuses, and
// what replaces each. docs/reference/changes.md has the step. Empty it after a release.
var upgradeSteps = map[string]map[string]string{
	"cli/queue_warnings.txtar": {
		"exec sluice apply other.yaml": "! exec sluice apply other.yaml",
		"exec sluice kafka-share-groups --bootstrap-server $SLUICE_BOOTSTRAP --delete --group jobs": "exec sluice group delete jobs",
	},
}

var (
	runsCommand  = regexp.MustCompile(`^(\[\S+\] )*(! )?(exec|exits|eventually|dump) `)
	mustFail     = regexp.MustCompile(`^(\[\S+\] )*(! exec|exits [1-9]) `)
	checksOutput = regexp.MustCompile(`^(\[\S+\] )*(! )?(cmp |cmpenv )?std(out|err) `)
	checksStderr = regexp.MustCompile(`^(\[\S+\] )*(! )?(cmp |cmpenv )?stderr `)
	// Programs read JSON, records, set-up files, and what the commands of other products print.
	printsData = regexp.MustCompile(`(-o|--output)[ =]json|\b(consume|dump|export|rpk|kafka-[a-z-]+)\b`)
	printsHelp = regexp.MustCompile(`\bhelp\b| -h\b`)
)

// scriptsIn returns the directory of the scripts that stand for testdata/name.
func scriptsIn(t *testing.T, name string) string {
	t.Helper()
	if *releaseSource == "" {
		return filepath.Join("testdata", name)
	}
	files, err := filepath.Glob(filepath.Join(*releaseSource, "cmd/sluice/testdata", name, "*.txtar"))
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for _, file := range files {
		script, err := txtar.ParseFile(file)
		if err != nil {
			t.Fatal(err)
		}
		lines := strings.Split(string(script.Comment), "\n")
		lifted := liftedRefusals[path.Join(name, filepath.Base(file))]
		for _, line := range lifted {
			if !slices.Contains(lines, line) {
				t.Fatalf("%s has no line %q", file, line)
			}
		}
		for line, replacement := range upgradeSteps[path.Join(name, filepath.Base(file))] {
			i := slices.Index(lines, line)
			if i < 0 {
				t.Fatalf("%s has no line %q", file, line)
			}
			lines[i] = replacement
		}
		script.Comment = []byte(strings.Join(stableLines(lines, lifted), "\n"))
		if err := os.WriteFile(filepath.Join(dir, filepath.Base(file)), txtar.Format(script), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// stableLines blanks a script's checks of text for people, and its lifted refusals. The other lines keep
// their numbers.
func stableLines(lines, lifted []string) []string {
	stable := slices.Clone(lines)
	keepsStdout := false // of the last command
	for i, line := range lines {
		switch {
		case mustFail.MatchString(line) && slices.Contains(lifted, line):
			stable[i] = "exec sluice version" // takes the standard input that was meant for the command
			keepsStdout = false
		case runsCommand.MatchString(line):
			keepsStdout = printsData.MatchString(line) && !printsHelp.MatchString(line)
		case checksStderr.MatchString(line), checksOutput.MatchString(line) && (!keepsStdout || slices.Contains(lifted, line)):
			stable[i] = ""
		}
	}
	return stable
}

func TestStableLines(t *testing.T) {
	var lines, want []string
	for _, row := range [][2]string{
		{"exec sluice topic list", "exec sluice topic list"},
		{"cmp stdout table", ""},
		{"[unix] exec sluice topic list -o json", "[unix] exec sluice topic list -o json"},
		{"cmp stdout topics.json", "cmp stdout topics.json"},
		{"! stderr .", ""},
		{"exits 1 consume missing", "exits 1 consume missing"},
		{"! stdout .", "! stdout ."},
		{"exits 1 consume lifted", "exec sluice version"},
		{"! stdout .", ""},
		{"exec sluice consume --help", "exec sluice consume --help"},
		{"stdout Usage", ""},
		{"cmp written expected", "cmp written expected"},
	} {
		lines, want = append(lines, row[0]), append(want, row[1])
	}
	// A command that has succeeded stays, even if it is listed.
	if got := stableLines(lines, []string{"exits 1 consume lifted", "exec sluice topic list"}); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
