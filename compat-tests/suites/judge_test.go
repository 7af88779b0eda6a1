package main

import (
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sluice/compat-tests/suites/waiting"
)

// TestJudge: what passes against Apache Kafka must pass here or wait; a line of waiting.txt that nothing needs is stale.
func TestJudge(t *testing.T) {
	kafka := &result{suite: "s", tests: map[string]string{
		"both": passed, "regressed": passed, "gone": passed, "left out here": passed, "acl/one": passed, "acl/two": passed,
		"fails there": failed, "fails in both": failed, "sometimes": flaky, "left out": skipped, "once": passed, "won": passed, "lost": passed,
	}}
	ours := &result{suite: "s", tests: map[string]string{
		"both": passed, "regressed": failed, "left out here": skipped, "acl/one": failed, "acl/two": passed,
		"fails there": passed, "fails in both": failed, "sometimes": failed, "left out": skipped, "new": failed, "once": flaky, "won": passed, "lost": failed,
	}}
	v := judge(ours, kafka, []waiting.Entry{
		{For: "CreateACLs", Suite: "s", Tests: "acl/*"}, {For: "CreateACLs", Suite: "other", Tests: "regressed"}, {For: "CreateACLs", Suite: "s", Tests: "both"},
		{For: waiting.Races, Suite: "s", Tests: "won"}, {For: waiting.Races, Suite: "s", Tests: "lost"},
	})
	for what, pair := range map[string][2][]string{
		"agree":    {v.agree, {"acl/two", "both", "won"}},
		"broken":   {v.broken, {"gone", "left out here", "regressed", "sometimes"}},
		"unsteady": {v.unsteady, {"once"}},
		"better":   {v.better, {"fails there"}},
		"open":     {v.open, {"fails in both", "left out"}},
		"races":    {v.waits[waiting.Races], {"lost"}},
		"wait":     {v.waits["CreateACLs"], {"acl/one"}},
	} {
		if !slices.Equal(pair[0], pair[1]) {
			t.Errorf("%s: %q, want %q", what, pair[0], pair[1])
		}
	}
	if len(v.stale) != 1 || v.stale[0].Tests != "both" {
		t.Errorf("stale: %+v", v.stale)
	}
	if v.ok() {
		t.Error("it passed")
	}
}

// TestOutcome: the cases of a test that was skipped as a whole were skipped, those of another have not run.
func TestOutcome(t *testing.T) {
	r := &result{tests: map[string]string{"A whole": skipped, "A some [1]": passed, "A alone": passed}}
	for test, want := range map[string]string{
		"A whole [1] x=y": skipped, "A whole.x=y": skipped, "A whole": skipped, "A some [1]": passed, "A some [2]": "", "A alone [1]": "", "A wholesale [1]": "", "odd": "",
	} {
		if got := r.outcome(test); got != want {
			t.Errorf("%s: %q, want %q", test, got, want)
		}
	}
}

// TestResultFile: a result reads back as it was written, and two runs make a test flaky that did not end the same way.
func TestResultFile(t *testing.T) {
	r := &result{suite: "s", version: "v1 of it", server: "Apache Kafka 4.4.0", commit: "abc", date: "2026-12-01", runs: 1, seconds: 7,
		tests: map[string]string{"a b/c": passed, "d": failed, "e": skipped, "f": passed}}
	path := filepath.Join(t.TempDir(), "r.txt")
	if err := r.write(path); err != nil {
		t.Fatal(err)
	}
	back, err := readResult(path)
	if err != nil {
		t.Fatal(err)
	}
	if !maps.Equal(back.tests, r.tests) || back.version != r.version || back.server != r.server || back.seconds != 7 {
		t.Errorf("read back %+v", back)
	}
	back.merge(&result{runs: 2, seconds: 9, tests: map[string]string{"a b/c": passed, "d": passed, "e": skipped}})
	if want := (map[string]string{"a b/c": passed, "d": flaky, "e": skipped, "f": flaky}); !maps.Equal(back.tests, want) || back.runs != 3 || back.seconds != 9 {
		t.Errorf("merged: %+v", back)
	}
}

// A flaky test of a baseline is required of Sluice, so it must have passed.
func TestMerge_OnlyAPassMakesATestFlaky(t *testing.T) {
	r := &result{tests: map[string]string{"never": failed, "new": failed, "again": passed}}
	r.merge(&result{tests: map[string]string{"never": skipped, "gone": passed, "again": flaky}})
	if want := (map[string]string{"never": failed, "new": failed, "gone": flaky, "again": flaky}); !maps.Equal(r.tests, want) {
		t.Errorf("got %v, want %v", r.tests, want)
	}
}

// TestRetried: only a test that passes in the second run is flaky; one that is broken twice, or was not run again, stays broken.
func TestRetried(t *testing.T) {
	r := &result{runs: 1, tests: map[string]string{"steady": passed, "once": failed, "never": failed, "left out": failed, "gone": failed}}
	r.retried([]string{"once", "never", "left out", "gone"}, &result{runs: 1, tests: map[string]string{"once": passed, "never": failed, "left out": skipped}})
	if want := (map[string]string{"steady": passed, "once": flaky, "never": failed, "left out": failed, "gone": failed}); !maps.Equal(r.tests, want) || r.runs != 2 {
		t.Errorf("%+v", r)
	}
}

// TestModified: only what a run itself writes may differ from the commit whose outcome is kept.
func TestModified(t *testing.T) {
	root := t.TempDir()
	here := filepath.Join(root, "compat-tests", "suites")
	write := func(name string) {
		file := filepath.Join(root, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(t.Name()), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{
		"docs/reference/compatibility.md", "compat-tests/audit.md",
		"compat-tests/suites/results/kgo.txt", "compat-tests/suites/baselines/kgo.txt",
	} {
		write(name)
	}
	if _, err := git(root, "init", "-q"); err != nil {
		t.Fatalf("git init: %v", err)
	}
	if changed, err := modified(here); err != nil || changed != "" {
		t.Errorf("%q, %v", changed, err)
	}
	write("broker/new.go")
	if changed, err := modified(here); err != nil || !strings.Contains(changed, "broker/") {
		t.Errorf("%q, %v", changed, err)
	}
}

// TestParsers: each format of output, from a sample of it.
func TestParsers(t *testing.T) {
	for _, c := range []struct {
		name, text string
		parse      func(string) (map[string]string, error)
		want       map[string]string
	}{
		{"go", `{"Action":"run","Test":"TestA"}
{"Action":"run","Test":"TestA/sub"}
noise
{"Action":"pass","Test":"TestA/sub"}
{"Action":"run","Test":"TestHangs"}
{"Action":"output","Test":"TestA","Output":"x"}
{"Action":"pass","Test":"TestA"}
{"Action":"skip","Test":"TestS"}
{"Action":"fail"}`, reading(goTests), map[string]string{"TestA": passed, "TestA/sub": passed, "TestHangs": failed, "TestS": skipped}},
		{"cargo", `     Running tests/test_admin.rs (target/debug/deps/test_admin-1)
test test_topics ... ok
test consumer::tests::x ... FAILED
     Running unittests src/lib.rs (target/debug/deps/rdkafka-2)
test test_topics ... ignored`, reading(cargoTests), map[string]string{"test_admin test_topics": passed, "test_admin consumer::tests::x": failed, "lib test_topics": skipped}},
		{"librdkafka", "\x1b[36m[0004_conf                   /  0.000s] ================= Running test 0004_conf =================\n[0m================= Test 0004_conf PASSED =================\n" +
			"[x] ================= Running test 0005_order =================\n================= Test 0006_s SKIPPED =================\n================= Test 0007 FAILED =================",
			reading(librdkafkaTests), map[string]string{"0004_conf": passed, "0005_order": failed, "0006_s": skipped, "0007": failed}},
		{"lines", "ok one\nnot ok two # wanted 1, got 2\nnoise", reading(lines), map[string]string{"one": passed, "two": failed}},
	} {
		got, err := c.parse(c.text)
		if err != nil || !maps.Equal(got, c.want) {
			t.Errorf("%s: %v, %v; want %v", c.name, got, err, c.want)
		}
	}
}

func reading(parse func(io.Reader, string, messages) (map[string]string, error)) func(string) (map[string]string, error) {
	return func(text string) (map[string]string, error) { return parse(strings.NewReader(text), "", messages{}) }
}

// TestReportIsFresh: the generated pages are what the outcomes say.
func TestReportIsFresh(t *testing.T) {
	d, err := readReportData(".")
	if err != nil {
		t.Fatal(err)
	}
	for path, text := range reportPages {
		page, err := d.render(text)
		if err != nil {
			t.Fatal(err)
		}
		if is, err := os.ReadFile(path); err != nil || string(is) != page {
			t.Errorf("%s is stale (%v): `make compat-report` writes it", path, err)
		}
	}
}

// TestTable: each suite is whole, and names of suites in waiting.txt are in the table.
func TestTable(t *testing.T) {
	for _, s := range table {
		if s.client == "" || s.version == "" || s.source == "" || s.budget == 0 || s.brokers == 0 != s.ownBrokers || s.run == "" || s.parse == nil {
			t.Errorf("%s lacks something", s.name)
		}
	}
	entries, err := waiting.List()
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if e.Pattern == nil && find(e.Suite) == nil {
			t.Errorf("waiting.txt:%d: no suite is called %s", e.Line, e.Suite)
		}
	}
}
