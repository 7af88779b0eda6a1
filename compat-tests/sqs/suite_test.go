package sqs

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice/compat-tests/sluicetest"
)

// A suiteCase is the result of one test of an outside suite, with one set of parameters.
type suiteCase struct {
	id, outcome string
	markers     []string
}

// runSuite runs a pytest command. The cases that fail must be exactly those that DIR/expected-failures.txt
// names. A name without parameters stands for all the cases of a test.
func runSuite(t *testing.T, dir string, pytest sluicetest.Program) (cases []suiteCase) {
	outcomes := filepath.Join(t.TempDir(), "outcomes")
	pytest.Name = "pytest"
	pytest.Command = append(pytest.Command, "-p", "outcomes", "-p", "no:cacheprovider", "-q", "--tb=short", "--show-capture=no", "--disable-warnings")
	pytest.Env = append(pytest.Env, "OUTCOMES="+outcomes, "PYTHONPATH="+must(filepath.Abs("python"))(t), "PYTHONDONTWRITEBYTECODE=1")
	sluicetest.StartProgram(t, pytest).Wait(20 * time.Minute) // its code reports the expected failures too

	var expected []string
	for line := range strings.Lines(string(must(os.ReadFile(dir + "/expected-failures.txt"))(t))) {
		if name, _, listed := strings.Cut(line, ": "); listed && !strings.HasPrefix(name, "#") {
			expected = append(expected, name)
		}
	}
	unseen := slices.Clone(expected)
	for line := range strings.Lines(string(must(os.ReadFile(outcomes))(t))) {
		fields := strings.Split(line, "\t")
		c := suiteCase{fields[0], fields[1], strings.Fields(fields[2])}
		test, _, _ := strings.Cut(c.id, "[")
		names := func(name string) bool {
			return strings.HasSuffix(test, "::"+name) || strings.HasSuffix(c.id, "::"+name)
		}
		if listed := slices.ContainsFunc(expected, names); listed != (c.outcome == "failed") {
			t.Errorf("%s %s (listed as failing: %v)", c.id, c.outcome, listed)
		}
		unseen = slices.DeleteFunc(unseen, names)
		cases = append(cases, c)
	}
	if len(unseen) > 0 {
		t.Errorf("listed as failing, but not run: %v", unseen)
	}
	return cases
}

// wantOnPage keeps the published counts true.
func wantOnPage(t *testing.T, format string, counts ...any) {
	t.Helper()
	row := fmt.Sprintf(format, counts...)
	if !strings.Contains(string(must(os.ReadFile("../../docs/reference/compatibility.md"))(t)), row) {
		t.Errorf("put this row into compat-tests/suites/report.md.tmpl, and run make compat-report:\n%s", row)
	}
}

// useEmptyNetwork starts the loopback interface of a new network namespace, and fails in any other:
// another project's tests must reach nothing but the broker.
func useEmptyNetwork(t *testing.T, part string) {
	t.Helper()
	if addresses := must(net.InterfaceAddrs())(t); len(addresses) > 0 {
		t.Fatalf("this is not a new network namespace: run make test-full PART=%s", part)
	}
	succeed(t, sluicetest.Program{Name: "ip", Command: []string{"ip", "link", "set", "lo", "up"}})
}
