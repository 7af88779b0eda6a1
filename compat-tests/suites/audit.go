package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// noBroker is the server of an audit: nothing serves the Kafka protocol in the run's namespace.
const noBroker = "none"

const (
	// auditBudget bounds one suite's audit, which spends most of its time waiting for timeouts.
	auditBudget = 45 * time.Minute
	// auditProcesses limits concurrent single-test processes.
	auditProcesses = 12
)

// auditPlan describes how to run a suite with no broker. A test that still passes is no evidence
// of compatibility. The outcomes are kept in audits/NAME.txt.
type auditPlan struct {
	// method describes the audit for compat-tests/audit.md.
	method string
	// timeout is the limit for one test. Scripts receive it in seconds as $AUDIT_TIMEOUT.
	timeout time.Duration
	// single is a script that runs the test $TEST alone, for suites in which one failing test can
	// end the process. $TEST_PATTERN selects that test for `go test -run`. If single is empty, the
	// audit uses the suite's run script with SERVER=none.
	single string
	// prepare runs once before single.
	prepare string
}

func (p auditPlan) env() string { return fmt.Sprintf("AUDIT_TIMEOUT=%.0f", p.timeout.Seconds()) }

// audit runs every test that passes against Kafka or Sluice with no broker and records the outcomes.
func audit(ctx context.Context, here string, s *suite) error {
	fmt.Printf("\n== %s: %s %s with no broker\n", s.name, s.client, s.version)
	k, err := readKept(here, s)
	if err != nil {
		return err
	}
	if err := install(ctx, here, s); err != nil {
		return err
	}
	tests := k.passing()
	r, err := isolated(ctx, here, s, noBroker, part{only: tests})
	if err != nil {
		return err
	}
	maps.DeleteFunc(r.tests, func(name, _ string) bool {
		return !slices.Contains(tests, name) && !slices.ContainsFunc(tests, func(test string) bool {
			return slices.Contains(containers(test), name)
		})
	})
	if k.audit != nil {
		// A client may connect in the background before a test ends, so one pass decides.
		r.runs += k.audit.runs
		for _, name := range tests {
			if k.finding(name) == brokerless {
				r.tests[name] = passed
			}
		}
	}
	k.audit = r
	counts := map[finding]int{}
	for _, name := range tests {
		counts[k.finding(name)]++
	}
	fmt.Printf("%s: %d tests need a broker, %d pass without one, %d were not reached\n",
		s.name, counts[needsBroker], counts[brokerless], counts[unaudited])
	return r.write(filepath.Join(here, "audits", s.name+".txt"))
}

// runSingly runs each test listed in the file only in its own process and returns the outcomes.
func runSingly(ctx context.Context, s *suite, dir, work, only string, env []string) (map[string]string, error) {
	list, err := os.ReadFile(only)
	if err != nil {
		return nil, err
	}
	log := filepath.Join(work, "prepare.log")
	if err := bash(ctx, s.audit.prepare, dir, log, env); err != nil {
		return nil, fmt.Errorf("prepare the audit: %w\n%s", err, end(log))
	}
	names := strings.Split(strings.TrimSpace(string(list)), "\n")
	outcomes, errs := make([]map[string]string, len(names)), make([]error, len(names))
	slots := make(chan struct{}, auditProcesses)
	var running sync.WaitGroup
	for i, name := range names {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			log := filepath.Join(work, strconv.Itoa(i)+".log")
			outcomes[i], errs[i] = runSingle(ctx, s, name, dir, log, env)
		})
	}
	running.Wait()
	tests := map[string]string{}
	for _, ofRun := range outcomes {
		for name, outcome := range ofRun {
			// A subtest that depends on its siblings passes only in its parent's run.
			if tests[name] != passed {
				tests[name] = outcome
			}
		}
	}
	return tests, errors.Join(errors.Join(errs...), ctx.Err())
}

// runSingle returns the outcomes of one test and of its subtests.
func runSingle(ctx context.Context, s *suite, name, dir, log string, env []string) (map[string]string, error) {
	env = append(slices.Clone(env), "TEST="+name, "TEST_PATTERN="+goTestPattern(name))
	// Most tests are expected to fail, so the output decides and not the exit status.
	_ = bash(ctx, s.audit.single, dir, log, env)
	output, err := os.Open(log)
	if err != nil {
		return nil, err
	}
	defer output.Close()
	tests, err := s.parse(output, "", messages{})
	if parent, _, _ := strings.Cut(name, "/"); tests[name] == "" && tests[parent] == failed {
		tests[name] = failed // The parent's setup needs a broker.
	}
	maps.DeleteFunc(tests, func(test, _ string) bool { return !strings.HasPrefix(test+"/", name+"/") })
	return tests, err
}

// goTestPattern returns the -run pattern that selects exactly one Go test or subtest.
func goTestPattern(name string) string {
	return "^" + strings.ReplaceAll(regexp.QuoteMeta(name), "/", "$/^") + "$"
}
