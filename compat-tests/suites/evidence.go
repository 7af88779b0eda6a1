package main

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// kept holds a suite's recorded outcomes: against Kafka, against Sluice and with no broker.
type kept struct {
	kafka, ours *result
	// audit is nil if this version of the suite has not been audited.
	audit *result
}

// readKept returns an error matching os.ErrNotExist if the baseline or the result is missing.
func readKept(here string, s *suite) (k kept, err error) {
	read := func(dir string) (*result, error) { return readResult(filepath.Join(here, dir, s.name+".txt")) }
	if k.kafka, err = read("baselines"); err != nil {
		return k, err
	}
	if k.ours, err = read("results"); err != nil {
		return k, err
	}
	audit, err := read("audits")
	if errors.Is(err, os.ErrNotExist) {
		return k, nil
	}
	if err == nil && audit.version == s.version {
		k.audit = audit
	}
	return k, err
}

// passing returns the sorted names of the tests that passed at least once against either server.
func (k kept) passing() []string {
	var names []string
	for _, r := range []*result{k.kafka, k.ours} {
		for name := range r.tests {
			if r.hasPassed(name) {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// finding is the audit's conclusion about one test.
type finding int

const (
	unaudited   finding = iota // the audit did not reach it
	needsBroker                // it fails or times out with no broker
	brokerless                 // it passes with no broker
)

func (k kept) finding(test string) finding {
	if k.audit == nil {
		return unaudited
	}
	switch k.audit.tests[test] {
	case passed:
		return brokerless
	case failed:
		return needsBroker
	}
	if slices.ContainsFunc(containers(test), func(c string) bool { return k.audit.tests[c] == failed }) {
		return needsBroker
	}
	return unaudited
}

// containers returns the names under which JUnit reports a failed setup of the test's class or of
// its parameterized method. It reports nothing for the test itself in that case.
func containers(test string) []string {
	class, _, _ := strings.Cut(test, " ")
	return []string{class + " " + class, method.FindString(test)}
}
