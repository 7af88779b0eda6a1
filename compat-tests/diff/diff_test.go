package diff

import (
	"crypto/rand"
	"encoding/hex"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/suites/waiting"
)

var (
	only         = flag.String("only", "", "run only scenarios whose name contains this")
	writePending = flag.Bool("write-pending", false, "write pending.md anew")
	verbose      = flag.Bool("all-differences", false, "print every difference, not the first forty of a scenario")
)

// TestSameAnswers is the differential test.
func TestSameAnswers(t *testing.T) {
	started := time.Now()
	addresses := startBrokers(t)
	t.Logf("brokers after %v", time.Since(started).Round(time.Millisecond))
	prepare(t, addresses)
	excuses := excusesFor(t, false)
	report := newReport(excuses...)
	all := scenarios()
	for _, key := range unasked() {
		if withItself() {
			break // a second Apache Kafka serves what the subjects are not written for yet
		}
		t.Errorf("no scenario takes the fields of %s to their bounds", kmsg.NameForKey(key))
	}
	t.Run("scenarios", func(t *testing.T) {
		runAll(t, all, report, func(t testing.TB, scenario string, n int) *Run {
			return newRun(t, scenario, uniquePrefix(n), addresses, report)
		})
	})

	judgeFilter(t, report)
	t.Logf("%d scenarios, %d answers compared, %v, in %v", len(all), report.steps, report.answers, time.Since(started).Round(time.Second))
	for _, name := range report.slowest()[:min(10, len(report.silent))] {
		t.Logf("%d steps without an answer: %s", report.silent[name], name)
	}
	if *only != "" || withItself() {
		return
	}
	judgePending(t)
	judgeExcuses(t, excuses)
}

// judgeFilter fails a run whose filter no scenario's name contains: it would pass for having compared nothing.
func judgeFilter(t *testing.T, report *report) {
	t.Helper()
	if report.steps == 0 {
		t.Errorf("no scenario that both can be asked has %q in its name", *only)
	}
}

// excusesFor are the entries of differences.md that hold for one node, or for three. Where Apache Kafka is compared with itself there are only those that spare it a
// question.
func excusesFor(t *testing.T, threeNodes bool) []*excuse {
	t.Helper()
	excuses, err := readExcuses(differencesFile)
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(excuses, func(e *excuse) bool {
		if withItself() {
			e.values[1] = notAsked
		}
		return e.ofCluster() && !threeNodes || withItself() && !e.skipped()
	})
}

func judgeExcuses(t *testing.T, excuses []*excuse) {
	t.Helper()
	for _, e := range excuses {
		if e.used == 0 {
			t.Errorf("%s %s, %s, %s: not needed any more: take it out", differencesFile, e.id, e.scenario, e.step)
		}
	}
}

// prepare learns what the two serve, and waits until their coordinators do.
func prepare(t *testing.T, addresses [2]string) {
	t.Helper()
	learnServed(t, addresses)
	for _, address := range addresses {
		if err := waitForCoordinators(address); err != nil {
			t.Fatal(err)
		}
	}
}

func learnServed(t *testing.T, addresses [2]string) {
	t.Helper()
	var both [2]map[int16]versions
	for i, address := range addresses {
		var err error
		if both[i], err = askVersions(address); err != nil {
			t.Fatal(err)
		}
	}
	served.Store(&both)
}

// uniquePrefix begins the names of the n-th scenario of this process.
func uniquePrefix(n int) string { return fmt.Sprintf("d%s-%03d-", ofThisProcess(), n) }

// ofThisProcess is fixed unless the brokers outlive the test. Kafka orders some lists by the hashes
// of names, so fixed names make a difference in order reproducible.
var ofThisProcess = sync.OnceValue(func() string {
	if os.Getenv("DIFF_KAFKA") == "" && os.Getenv("DIFF_SLUICE") == "" {
		return "f55093"
	}
	random := make([]byte, 3)
	_, _ = rand.Read(random)
	return hex.EncodeToString(random)
})

func runAll(t *testing.T, all []Scenario, report *report, begin func(t testing.TB, scenario string, n int) *Run) {
	run := func(t *testing.T, i int, s Scenario) {
		r := begin(t, s.Name, i)
		defer r.close()
		s.Steps(r)
		judge(t, report, s.Name)
	}
	for i, s := range all {
		if s.Alone && strings.Contains(s.Name, *only) {
			t.Run(s.Name, func(t *testing.T) { run(t, i, s) })
		}
	}
	for i, s := range all {
		if !s.Alone && strings.Contains(s.Name, *only) {
			t.Run(s.Name, func(t *testing.T) {
				t.Parallel()
				run(t, i, s)
			})
		}
	}
}

// judge fails the test for each difference that no entry excuses.
func judge(t *testing.T, report *report, scenario string) {
	t.Helper()
	shown := 0
next:
	for _, f := range report.of(scenario) {
		for _, e := range report.excuses {
			if e.covers(f) {
				continue next
			}
		}
		if shown++; shown <= 40 || *verbose {
			t.Errorf("%s: %s\n\tkafka:  %s\n\tsluice: %s", f.step, f.at, f.values[0], f.values[1])
		}
	}
	if shown > 40 && !*verbose {
		t.Errorf("and %d more", shown-40)
	}
}

// TestDifferencesFile holds the entries against their rules: an error code, or no answer, is excused only where both answers are pinned.
func TestDifferencesFile(t *testing.T) {
	if _, err := readExcuses(differencesFile); err != nil {
		t.Fatal(err)
	}
	for _, bad := range []*excuse{
		{field: "FetchResponse.ErrorCode", reason: "because"}, {field: "FetchResponse.*", reason: "because"}, {field: "outcome", reason: "because"},
		{field: "FetchResponse.SessionID"}, {field: wholeAnswer, values: [2]string{"silent", "*"}, reason: "because"},
	} {
		if bad.check() == nil {
			t.Errorf("%+v is taken", bad.field)
		}
	}
}

// judgePending compares pending.md with what it should be, or writes it.
func judgePending(t *testing.T) {
	t.Helper()
	tests, err := waiting.List()
	if err != nil {
		t.Fatal(err)
	}
	for _, what := range overdue(tests) {
		t.Errorf("%s waits for an API that is served", what)
	}
	page := pendingPage(tests)
	if *writePending {
		if err := os.WriteFile(pendingFile, []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if is, err := os.ReadFile(pendingFile); err != nil || string(is) != page {
		t.Errorf("%s is stale (%v): `make diff` writes it", pendingFile, err)
	}
}
