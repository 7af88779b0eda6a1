package main

import (
	"bufio"
	"cmp"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A test ends in one of these ways. A test that the suite left out by itself is skipped; one that passed in some runs and not in others is flaky.
const (
	passed  = "pass"
	failed  = "fail"
	skipped = "skip"
	flaky   = "flaky"
)

// result is what a suite said about one server: a file of baselines/ (Apache Kafka) or of results/ (Sluice).
type result struct {
	suite, version string
	server         string
	commit, date   string
	runs, seconds  int
	tests          map[string]string
	messages       messages
}

// count says how many tests ended that way.
func (r *result) count(outcome string) int {
	n := 0
	for _, o := range r.tests {
		if o == outcome {
			n++
		}
	}
	return n
}

// method is the class and method at the beginning of the name of a case of a test, "Class method [1] argument" or "Class method.argument".
var method = regexp.MustCompile(`^\S+ \w+`)

// outcome is how a test ended, empty when it did not run. JUnit does not go through the cases of a test that it skips: there is one line for all.
func (r *result) outcome(test string) string {
	if o, ok := r.tests[test]; ok || r.tests[method.FindString(test)] != skipped {
		return o
	}
	return skipped
}

// hasPassed reports whether a test passed in at least one run. Sluice must pass each test that has
// passed against Kafka; otherwise one timeout there would hide every later failure here.
func (r *result) hasPassed(test string) bool {
	return r.tests[test] == passed || r.tests[test] == flaky
}

// merge adds an earlier run of the same suite against the same server. A test that passed in only
// some of the runs is flaky.
func (r *result) merge(earlier *result) {
	for _, run := range []*result{r, earlier} {
		for name := range run.tests {
			if run.hasPassed(name) && r.tests[name] != earlier.tests[name] {
				r.tests[name] = flaky
			}
		}
	}
	for name, text := range earlier.messages {
		r.messages[name] = cmp.Or(r.messages[name], text)
	}
	r.runs += earlier.runs
	r.seconds = max(r.seconds, earlier.seconds)
}

// retried makes flaky what did not pass, and did in another run.
func (r *result) retried(broken []string, again *result) {
	for _, name := range broken {
		if again.tests[name] == passed {
			r.tests[name] = flaky
		}
	}
	r.runs += again.runs
}

func (r *result) write(path string) error {
	var b strings.Builder
	fmt.Fprintf(&b, "suite %s\nversion %s\nserver %s\ncommit %s\ndate %s\nruns %d\nseconds %d\n\n", r.suite, r.version, r.server, r.commit, r.date, r.runs, r.seconds)
	for _, name := range slices.Sorted(maps.Keys(r.tests)) {
		fmt.Fprintf(&b, "%s %s\n%s", r.tests[name], name, r.messageLine(name))
	}
	return os.WriteFile(path, []byte(b.String()), 0o644)
}

// readResult reads a file of write. A file that is not there is an error that os.IsNotExist knows.
func readResult(path string) (*result, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	r := &result{tests: map[string]string{}, messages: messages{}}
	heads := map[string]*string{"suite": &r.suite, "version": &r.version, "server": &r.server, "commit": &r.commit, "date": &r.date}
	numbers := map[string]*int{"runs": &r.runs, "seconds": &r.seconds}
	head := true
	test := "" // the last one read
	lines := bufio.NewScanner(f)
	for n := 1; lines.Scan(); n++ {
		key, value, _ := strings.Cut(lines.Text(), " ")
		switch {
		case lines.Text() == "":
			head = false
		case head && heads[key] != nil:
			*heads[key] = value
		case head && numbers[key] != nil:
			if *numbers[key], err = strconv.Atoi(value); err != nil {
				return nil, fmt.Errorf("%s:%d: %w", path, n, err)
			}
		case !head && slices.Contains([]string{passed, failed, skipped, flaky}, key) && value != "":
			r.tests[value] = key
			test = value
		case test != "" && strings.HasPrefix(key, "\t"):
			r.messages.add(test, lines.Text())
		default:
			return nil, fmt.Errorf("%s:%d: not understood: %s", path, n, lines.Text())
		}
	}
	return r, lines.Err()
}
