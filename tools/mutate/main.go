// Mutate changes one decision of a package at a time, and reports each change that no test of that
// package notices.
//
//	mutate [flags] PACKAGE-OR-FILE...
//	mutate [flags] -since REVISION
//
// It runs in a module's root, and never edits the source. All mutants of a package are compiled into
// one test binary through `go test -overlay`, and an environment variable turns one of them on. A
// first run of each test records the mutants that would have changed a value in it. Each mutant then
// gets only those tests, cheapest first, until one fails. With -outer, the tests on whole brokers
// then get the survivors of drivers and add-ons; see outer.go.
//
// The exit status is 1 if a survivor has no reason in the -reasons directory, or a reason is stale.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"syscall"
)

// options are the command's flags.
type options struct {
	since, run, skip  string
	reasons, progress string // directories
	resume, outer     bool
	jobs              int
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	status := run(ctx, os.Args[1:], os.Stdout)
	stop()
	os.Exit(status)
}

// run returns the exit status: 1 for a finding, and 2 if the mutants could not be tested.
func run(ctx context.Context, args []string, out io.Writer) int {
	var o options
	flags := flag.NewFlagSet("mutate", flag.ContinueOnError)
	flags.SetOutput(out)
	flags.StringVar(&o.since, "since", "", "mutate only the functions that differ from this git `revision`")
	flags.StringVar(&o.run, "run", "", "use only the tests that match this `regexp`")
	flags.StringVar(&o.skip, "skip", "", "leave out the tests that match this `regexp`")
	flags.BoolVar(&o.outer, "outer", false, "try the survivors of drivers and add-ons in the tests on whole brokers")
	flags.StringVar(&o.reasons, "reasons", "tools/mutate/reasons", "`directory` of the survivors' reasons")
	flags.StringVar(&o.progress, "progress", "bin/mutation", "`directory` that records the killed mutants")
	flags.BoolVar(&o.resume, "resume", false, "skip the mutants that an earlier run killed, unless their function has changed")
	flags.IntVar(&o.jobs, "jobs", runtime.NumCPU(), "mutants to test at once")
	if err := flags.Parse(args); err != nil {
		return 2
	}
	if flags.NArg() == 0 && o.since == "" || o.jobs < 1 {
		fmt.Fprintln(out, "usage: mutate [flags] [PACKAGE-OR-FILE...], with a package or -since, and -jobs of at least 1")
		return 2
	}
	targets, err := chooseTargets(ctx, flags.Args(), o.since)
	if err != nil {
		fmt.Fprintln(out, err)
		return 2
	}
	if len(targets) == 0 {
		fmt.Fprintln(out, "no source file differs from", o.since)
	}
	status := 0
	for _, g := range groupTargets(targets, o.outer) {
		clean, err := check(ctx, g, o, out)
		if err != nil {
			fmt.Fprintln(out, err)
			return 2
		}
		if !clean {
			status = 1
		}
	}
	return status
}

// A verdict is what the tests say about one package.
type verdict struct {
	*source
	selected []*mutant
	reasons  map[string]bool    // the keys of the mutants that may survive
	killers  map[*mutant]string // the test that kills each mutant; a survivor has none
}

// check tests the selected mutants of a group's packages, and reports whether it found nothing.
func check(ctx context.Context, g group, o options, out io.Writer) (clean bool, err error) {
	var verdicts []*verdict
	firstID := 0
	for _, t := range g.targets {
		v, err := testPackage(ctx, t, firstID, o)
		if err != nil {
			return false, fmt.Errorf("%s: %w", t.dir, err)
		}
		verdicts = append(verdicts, v)
		firstID += len(v.mutants)
	}
	for _, dir := range g.outer {
		if err := testSurvivors(ctx, dir, verdicts, o); err != nil {
			return false, fmt.Errorf("%s: %w", dir, err)
		}
	}
	clean = true
	for _, v := range verdicts {
		if !v.report(out) {
			clean = false
		}
	}
	return clean, nil
}

// testPackage gives the selected mutants of a package to its own tests.
func testPackage(ctx context.Context, t target, firstID int, o options) (*verdict, error) {
	source, err := readSource(t, firstID)
	if err != nil {
		return nil, err
	}
	reasons, err := readReasons(o.reasons, t.dir)
	if err != nil {
		return nil, err
	}
	selected, err := t.selectMutants(ctx, source.mutants, o.since)
	if err != nil {
		return nil, err
	}
	killers, err := kill(ctx, source, selected, o)
	if err != nil {
		return nil, err
	}
	return &verdict{source: source, selected: selected, reasons: reasons, killers: killers}, nil
}
