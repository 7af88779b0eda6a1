package sluicetest

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// TestMissing runs itself in a child process, to see the verdict that `go test` would report.
func TestMissing(t *testing.T) {
	const childVariable = "SLUICE_TEST_CHILD"
	if name := os.Getenv(childVariable); name != "" {
		report := map[string]func(testing.TB, string, ...any){"Missing": Missing, "SkipMissing": SkipMissing}[name]
		report(t, "no %s", "engine")
		t.Log("continued")
		return
	}
	for _, test := range []struct {
		function, strict, verdict string
		continues                 bool
	}{
		{"Missing", "", "PASS", true},
		{"Missing", "1", "FAIL", true},
		{"SkipMissing", "", "SKIP", false},
		{"SkipMissing", "1", "FAIL", false},
	} {
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^TestMissing$")
		child.Env = append(os.Environ(), childVariable+"="+test.function, strictVariable+"="+test.strict)
		output, err := child.CombinedOutput()
		out := string(output)
		if !strings.Contains(out, "--- "+test.verdict) || (err != nil) != (test.verdict == "FAIL") {
			t.Errorf("%+v: wrong verdict (%v):\n%s", test, err, out)
		}
		if !strings.Contains(out, "NOT TESTED: no engine") || strings.Contains(out, "continued") != test.continues {
			t.Errorf("%+v: wrong output:\n%s", test, out)
		}
	}
}
