package main

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A mutant can loop, allocate or wait forever. Exceeding one of these limits kills it. The tight limit is
// on CPU time, so that a busy machine kills no mutant.
const (
	memoryLimitKiB = 4 << 20
	cpuFactor      = 5 // times what the tests took without a mutant, plus cpuMargin
	cpuMargin      = 2 * time.Second
	waitFactor     = 10 // likewise for elapsed time
	waitMargin     = time.Minute
)

// A test that takes more CPU time than this is split into its subtests, so that a mutant gets only those
// that reach it. One test of cmd/sluice, for example, runs all command scripts.
const splitAbove = 2 * time.Second

// A test is a top-level test or one of its subtests, as it ran without a mutant.
type test struct {
	name         string
	cpu, elapsed time.Duration
	reaches      map[int]bool // the mutants that would have changed a value
	subtests     []string     // the full names of a top-level test's own subtests
}

// runFlag selects the test with that name.
func runFlag(name string) string {
	return "-test.run=^" + strings.ReplaceAll(regexp.QuoteMeta(name), "/", "$/^") + "$"
}

// A suite is a package's instrumented test binary.
type suite struct {
	dir, binary string
	tests       []test // cheapest first
}

// newSuite builds the trial's tests in scratch, and runs each that the options allow.
func newSuite(ctx context.Context, plan trial, scratch string, o options) (*suite, error) {
	s := &suite{dir: plan.dir, binary: filepath.Join(scratch, "tests")}
	if err := build(ctx, plan.dir, plan.sources, s.binary); err != nil {
		return nil, err
	}
	if _, err := os.Stat(s.binary); errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	names, err := s.list(ctx, o)
	if err != nil {
		return nil, fmt.Errorf("list the tests: %w", err)
	}
	measure := func(name string) (test, error) { return s.measure(ctx, name) }
	whole, err := inParallel(names, o.jobs, measure)
	if err != nil {
		return nil, err
	}
	for _, t := range whole {
		parts := []test{t}
		reachesPending := slices.ContainsFunc(plan.pending, func(m *mutant) bool { return t.reaches[m.id] })
		if reachesPending && t.cpu > splitAbove && len(t.subtests) > 1 {
			// A subtest can depend on the earlier ones, and then fails alone.
			if subtests, err := inParallel(t.subtests, o.jobs, measure); err == nil {
				parts = subtests
			}
		}
		s.tests = append(s.tests, parts...)
	}
	slices.SortStableFunc(s.tests, func(a, b test) int { return cmp.Compare(a.cpu, b.cpu) })
	return s, nil
}

// list returns the names of the top-level tests that the options allow.
func (s *suite) list(ctx context.Context, o options) ([]string, error) {
	skip, err := regexp.Compile(cmp.Or(o.skip, "^$"))
	if err != nil {
		return nil, err
	}
	names, err := s.command(ctx, time.Hour, "-test.list="+cmp.Or(o.run, ".")).Output()
	return slices.DeleteFunc(strings.Fields(string(names)), func(name string) bool {
		return strings.HasPrefix(name, "Benchmark") || skip.MatchString(name)
	}), err
}

var subtestStart = regexp.MustCompile(`(?m)^=== RUN +([^/\s]+/[^/\s]+)`)

var (
	// testLine matches a line of verbose output that names the test which the next lines belong to.
	testLine   = regexp.MustCompile(`^\s*(?:=== \w+ +|--- \w+: )(\S+)`)
	passedLine = regexp.MustCompile(`--- (?:PASS|SKIP): (\S+)`)
)

// withoutPassed shortens verbose output to that of the subtests which have failed or crashed.
func withoutPassed(output string) string {
	passed := map[string]bool{}
	for _, match := range passedLine.FindAllStringSubmatch(output, -1) {
		passed[match[1]] = true
	}
	var kept strings.Builder
	var current string
	for line := range strings.Lines(output) {
		if match := testLine.FindStringSubmatch(line); match != nil {
			current = match[1]
		}
		if strings.HasPrefix(line, "panic: ") {
			current = "" // a crash can follow the lines of any test
		}
		if !passed[current] {
			kept.WriteString(line)
		}
	}
	return kept.String()
}

// measure runs one test without a mutant.
func (s *suite) measure(ctx context.Context, name string) (test, error) {
	log := fmt.Sprintf("%s.reached-%x", s.binary, sha256.Sum256([]byte(name)))
	if err := os.WriteFile(log, nil, 0o600); err != nil {
		return test{}, err
	}
	cmd := s.command(ctx, time.Hour, runFlag(name), "-test.v")
	cmd.Env = append(cmd.Env, "MUTATE_LOG="+log)
	start := time.Now()
	text, err := cmd.CombinedOutput()
	// A test that fails anyway would kill every mutant.
	if err != nil {
		return test{}, fmt.Errorf("%s fails without a mutant: %w\n%s", name, err, withoutPassed(string(text)))
	}
	t := test{name: name, elapsed: time.Since(start), reaches: map[int]bool{}}
	t.cpu = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	for _, match := range subtestStart.FindAllSubmatch(text, -1) {
		if subtest := string(match[1]); !slices.Contains(t.subtests, subtest) {
			t.subtests = append(t.subtests, subtest)
		}
	}
	ids, err := os.ReadFile(log)
	if err != nil {
		return test{}, err
	}
	for _, field := range strings.Fields(string(ids)) {
		id, err := strconv.Atoi(field)
		if err != nil {
			return test{}, err
		}
		t.reaches[id] = true
	}
	return t, nil
}

// killer returns the cheapest test that fails under a mutant, or "" if the mutant survives. It starts
// no further test once they have taken the budget of CPU time.
func (s *suite) killer(ctx context.Context, m *mutant, budget time.Duration) (string, error) {
	for _, t := range s.tests {
		if !t.reaches[m.id] || budget <= 0 {
			continue
		}
		budget -= t.cpu
		failed, err := s.fails(ctx, t, m)
		if err != nil {
			return "", err
		}
		if failed {
			return t.name, nil
		}
	}
	return "", nil
}

func (s *suite) fails(ctx context.Context, t test, m *mutant) (bool, error) {
	limited, cancel := context.WithTimeout(ctx, waitFactor*t.elapsed+waitMargin)
	defer cancel()
	cmd := s.command(limited, cpuFactor*t.cpu+cpuMargin, runFlag(t.name), "-test.failfast")
	cmd.Env = append(cmd.Env, fmt.Sprint("MUTATE_ID=", m.id))
	err := cmd.Run()
	// An interrupted test has not noticed the mutant.
	if ctx.Err() != nil {
		return false, ctx.Err()
	}
	if _, exited := errors.AsType[*exec.ExitError](err); exited {
		return true, nil
	}
	return false, err
}

// command runs the test binary under the limits. Its temporary files go where the caller removes them,
// since a test that crashes does not.
func (s *suite) command(ctx context.Context, cpu time.Duration, args ...string) *exec.Cmd {
	limits := fmt.Sprintf(`ulimit -c 0 && ulimit -t %.0f && ulimit -d %d && exec "$0" "$@"`, cpu.Seconds(), memoryLimitKiB)
	cmd := exec.CommandContext(ctx, "sh", append([]string{"-c", limits, s.binary, "-test.short"}, args...)...)
	cmd.Dir = s.dir
	cmd.Env = append(cmd.Environ(), "GOMAXPROCS=1", "TMPDIR="+filepath.Dir(s.binary))
	// A property test must give the same verdict in every run, and leave no failure file for the next one.
	cmd.Env = append(cmd.Env, "RAPID_SEED=1", "RAPID_NOFAILFILE=true", "RAPID_SHRINKTIME=0s")
	return cmd
}
