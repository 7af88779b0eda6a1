package schemas

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"sluice/compat-tests/sluicetest"
)

// unpack returns a directory with some paths of a release, from the clone that a variable names.
func unpack(t *testing.T, variable, repository, tag string, paths ...string) string {
	clone := os.Getenv(variable)
	if clone == "" {
		sluicetest.SkipMissing(t, "set %s to a clone of %s that has the tag %s", variable, repository, tag)
	}
	root := t.TempDir()
	const script = `set -eo pipefail; git -C "$1" archive "${@:3}" | tar x -C "$2"`
	site{}.run(t, "", append([]string{"bash", "-c", script, "unpack", clone, root, tag}, paths...)...)
	return root
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// expectedFailures returns the reason for each case of a suite that testdata/expected-failures.txt lists.
func expectedFailures(t *testing.T, suite string) map[string]string {
	reasons := map[string]string{}
	var heading string
	for line := range strings.Lines(readFile(t, "testdata/expected-failures.txt")) {
		if !strings.HasPrefix(line, "\t") {
			heading = strings.TrimSpace(line)
		} else if reason, found := strings.CutPrefix(heading, suite+": "); found {
			reasons[strings.TrimSpace(line)] = reason
		}
	}
	return reasons
}

// A result is that of one case of an outside suite. failure is empty if it passed.
type result struct{ name, failure string }

// judge requires that exactly the expected cases fail, and returns how many passed.
func judge(t *testing.T, results []result, expected map[string]string) (passed int) {
	t.Helper()
	failed := map[string]bool{}
	for _, r := range results {
		if r.failure == "" {
			passed++
			continue
		}
		failed[r.name] = true
		if expected[r.name] == "" {
			t.Errorf("%s: %s", r.name, r.failure)
		}
	}
	for name := range expected {
		if !failed[name] {
			t.Errorf("%s is listed as failing, but did not", name)
		}
	}
	return passed
}

// wantOnPage keeps the published counts true.
func wantOnPage(t *testing.T, suite string, counted, passed int) {
	t.Helper()
	row := fmt.Sprintf("| %s | %d | %d |", suite, counted, passed)
	if !strings.Contains(readFile(t, "../../docs/reference/compatibility.md"), row) {
		t.Errorf("put this row into compat-tests/suites/report.md.tmpl, and run make compat-report:\n%s", row)
	}
}
