package main

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sluice/compat-tests/suites/waiting"
)

func TestOnlyAuditedPassesCount(t *testing.T) {
	k := kept{
		kafka: &result{tests: map[string]string{}},
		ours:  &result{suite: "s", tests: map[string]string{}},
		audit: &result{tests: map[string]string{"Class Class": failed}},
	}
	for name, o := range map[string]struct{ kafka, ours, audit string }{
		"integration":      {passed, passed, failed},
		"Class afterSetup": {passed, passed, ""},
		"unit":             {passed, passed, passed},
		"unreached":        {passed, passed, ""},
		"skipped in audit": {passed, passed, skipped},
		"unsupported":      {passed, skipped, failed},
		"newer feature":    {passed, skipped, failed},
		"by design":        {passed, failed, passed},
		"sometimes":        {passed, flaky, failed},
		"regression":       {passed, failed, passed},
		"no baseline":      {failed, passed, failed},
	} {
		k.kafka.tests[name], k.ours.tests[name], k.audit.tests[name] = o.kafka, o.ours, o.audit
	}
	entries := []waiting.Entry{
		{For: "CreateACLs", Suite: "s", Tests: "unsupported"}, {For: waiting.Decided, Suite: "s", Tests: "by design"},
	}
	d := &reportData{}
	d.addSuite(&suite{}, k, entries)
	k.audit = nil
	d.addSuite(&suite{own: true}, k, entries)

	want := tally{Pass: 2, Expected: 1, Deliberate: 1, Flaky: 1, NotRun: 1, Fail: 1, Brokerless: 1, Unaudited: 2}
	if d.Upstream.tally != want {
		t.Errorf("audited suite: got %+v, want %+v", d.Upstream.tally, want)
	}
	want = tally{Expected: 1, Deliberate: 1, Flaky: 1, NotRun: 1, Fail: 1, Unaudited: 5}
	if d.Own.tally != want {
		t.Errorf("suite without an audit: got %+v, want %+v", d.Own.tally, want)
	}
}

// The recorded runs need not have every outcome, so TestReportIsFresh may not reach these rows.
func TestReportNamesEveryTestThatDoesNotPass(t *testing.T) {
	k := kept{
		kafka: &result{tests: map[string]string{"missing": passed, "no baseline": failed}},
		ours: &result{suite: "s", tests: map[string]string{
			"by design 1": failed, "by design 2": failed, "by design 3": passed, "newer feature": skipped,
			"regression": failed, "sometimes": flaky, "unsupported": skipped,
		}},
	}
	for name := range k.ours.tests {
		k.kafka.tests[name] = passed
	}
	entries := []waiting.Entry{
		{For: "CreateACLs", Suite: "s", Tests: "unsupported"},
		{For: waiting.Decided, Suite: "s", Tests: "by design*", Comment: "Why."},
	}
	const want = "|---|\n" +
		"| c | `by design 1` | deliberate | Why. |\n" +
		"| c | `by design 2` | deliberate | Why. |\n" +
		"| c | `missing` | fail |  |\n" +
		"| c | `newer feature` | not run |  |\n" +
		"| c | `regression` | fail |  |\n" +
		"| c | `sometimes` | flaky |  |\n" +
		"| c | `unsupported` | expected failure | The test needs CreateACLs. |\n\n"
	for _, own := range []bool{false, true} {
		d := &reportData{}
		d.addSuite(&suite{client: "c", own: own}, k, entries)
		page, err := d.render(reportTemplate)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(page, want) {
			t.Errorf("own suite %t: the page has the rows %v, want\n%s", own, d.Unpassed, want)
		}
	}
}

func TestRunSingly(t *testing.T) {
	s := &suite{parse: lines, audit: auditPlan{single: `case $TEST in
  mixed/unit) echo "ok mixed"; echo "ok mixed/unit" ;;
  mixed) echo "not ok mixed"; echo "ok mixed/ordered" ;;
  mixed/ordered | setup/child) echo "not ok ${TEST%/*}"; exit 1 ;;
esac`}}
	dir := t.TempDir()
	only := filepath.Join(dir, "only")
	if err := os.WriteFile(only, []byte("mixed\nmixed/ordered\nmixed/unit\nsetup/child\nunreached\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	got, err := runSingly(t.Context(), s, dir, dir, only, nil)
	want := map[string]string{"mixed": failed, "mixed/ordered": passed, "mixed/unit": passed, "setup/child": failed}
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}
