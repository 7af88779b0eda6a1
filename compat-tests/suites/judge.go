package main

import (
	"fmt"
	"maps"
	"slices"

	"sluice/compat-tests/suites/waiting"
)

// verdict compares a run with the baseline, test by test.
type verdict struct {
	// agree are the tests that pass against both, broken those that pass against Apache Kafka, not here, and wait for nothing.
	agree, broken []string
	// unsteady are those that pass against Apache Kafka, and here in one of two runs.
	unsteady []string
	// waits are the tests that may fail for now, by what they wait for.
	waits map[string][]string
	// stale are lines of waiting.txt that no test needs: all that they cover pass here.
	stale []waiting.Entry
	// better are the tests that pass here and never against Apache Kafka; open those that do neither here nor there.
	better, open []string
}

// judge holds a suite's result against the same suite's baseline. A suite passes when each test that passes against Apache Kafka passes here,
// or waits for something that is not served yet.
func judge(ours, kafka *result, entries []waiting.Entry) verdict {
	v := verdict{waits: map[string][]string{}}
	needed := map[int]bool{}
	for _, name := range slices.Sorted(maps.Keys(kafka.tests)) {
		required, here := kafka.hasPassed(name), ours.outcome(name)
		i := slices.IndexFunc(entries, func(e waiting.Entry) bool { return e.Covers(ours.suite, name) })
		if i >= 0 && here != passed {
			needed[i] = true
		}
		switch {
		case required && here == passed:
			v.agree = append(v.agree, name)
		case here == passed:
			v.better = append(v.better, name)
		case required && i >= 0:
			v.waits[entries[i].For] = append(v.waits[entries[i].For], name)
		case required && here == flaky:
			v.unsteady = append(v.unsteady, name)
		case required:
			v.broken = append(v.broken, name)
		default:
			v.open = append(v.open, name)
		}
	}
	for i, e := range entries {
		if e.Suite == ours.suite && !needed[i] && e.For != waiting.Races {
			v.stale = append(v.stale, e)
		}
	}
	return v
}

func (v verdict) ok() bool { return len(v.broken) == 0 && len(v.stale) == 0 }

// print says what the verdict is, with the tests that need somebody's eyes.
func (v verdict) print(ours, kafka *result) {
	waits := 0
	for _, tests := range v.waits {
		waits += len(tests)
	}
	fmt.Printf("%s %s: %d tests pass as they do against Apache Kafka, %d broken, %d not always, %d wait, %d pass here only, %d pass nowhere, in %d s (Apache Kafka: %d s)\n",
		ours.suite, ours.version, len(v.agree), len(v.broken), len(v.unsteady), waits, len(v.better), len(v.open), ours.seconds, kafka.seconds)
	for _, name := range v.broken {
		here := ours.outcome(name)
		if here == "" {
			here = "not run"
		}
		fmt.Printf("  BROKEN %s: %s\n%s", name, here, ours.messageLine(name))
	}
	for _, name := range v.unsteady {
		fmt.Printf("  NOT ALWAYS %s: failed in one of two runs\n%s", name, ours.messageLine(name))
	}
	for _, e := range v.stale {
		fmt.Printf("  STALE waiting.txt:%d: no test of %s needs it\n", e.Line, e.Tests)
	}
}
