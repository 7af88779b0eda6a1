// Suites runs the clients' own test suites against the built broker and against Apache Kafka, and compares them test by test.
//
//	suites list                     the suites, one a line
//	suites install NAME...          fetch and compile suites without running them
//	suites run [flags] NAME...      run suites; all and core stand for lists of them
//	suites audit NAME...            run suites with no broker and record the outcomes in audits/
//	suites report                   write docs/reference/compatibility.md and compat-tests/audit.md from baselines/, results/ and audits/
//
// A suite passes when each test that passes against Apache Kafka (baselines/NAME.txt) passes against Sluice, or stands in waiting/waiting.txt under
// what it waits for. When one does not, the suite runs once more: a test that passes then is shown as one that does not always pass.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"sluice/compat-tests/suites/waiting"
)

func main() {
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	if err := command(ctx, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "suites:", err)
		os.Exit(1)
	}
}

func command(ctx context.Context, args []string) error {
	here, err := folder()
	if err != nil {
		return err
	}
	verb := ""
	if len(args) > 0 {
		verb = args[0]
	}
	switch verb {
	case "list":
		for _, s := range table {
			fmt.Printf("%-14s %s %s, from %s\n", s.name, s.client, s.version, s.source)
		}
		return nil
	case "run":
		return runCommand(ctx, here, args[1:])
	case "install":
		return forEach(args[1:], func(s *suite) error { return install(ctx, here, s) })
	case "audit":
		return forEach(args[1:], func(s *suite) error { return audit(ctx, here, s) })
	case "inside": // what run starts in a namespace of its own
		return inside(ctx, here, args[1:])
	case "report":
		return writeReport(here)
	}
	return fmt.Errorf("want list, install, run, audit or report, not %q", verb)
}

// folder is this package's folder, from wherever in the repository the command runs.
func folder() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		here := filepath.Join(dir, "compat-tests", "suites")
		if _, err := os.Stat(filepath.Join(here, "waiting", "waiting.txt")); err == nil {
			return here, nil
		}
	}
	return "", fmt.Errorf("run it inside the repository")
}

func runCommand(ctx context.Context, here string, args []string) error {
	flags := flag.NewFlagSet("run", flag.ContinueOnError)
	server := flags.String("server", "sluice", "sluice, or kafka for Apache Kafka 4.4.0")
	record := flags.Bool("record", false, "keep the outcome: of sluice, as committed, in results/, of kafka in baselines/, where it is merged with earlier runs of the same version")
	resume := flags.Bool("resume", false, "go on with a run of Apache Kafka's own tests that was interrupted or has spent its time")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *server == noBroker {
		return errors.New("use `suites audit` to run with no broker")
	}
	chosen, left, err := choose(flags.Args())
	if err != nil {
		return err
	}
	if *record && *server == "sluice" {
		changed, err := modified(here)
		if err != nil {
			return fmt.Errorf("which commit is this? %w", err)
		}
		if changed != "" {
			return fmt.Errorf("-record keeps what a commit does, and these files differ from it; commit or stash them, or run without -record:\n%s", changed)
		}
	}
	entries, err := waiting.List()
	if err != nil {
		return err
	}
	var bad []string
	for _, s := range chosen {
		if err := one(ctx, here, s, *server, *record, part{resume: *resume}, entries); err != nil {
			fmt.Printf("FAILED %s: %v\n", s.name, err)
			bad = append(bad, s.name)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	if len(left) > 0 {
		fmt.Printf("\nNOT RUN, left to `make test-full PART=record-suites`: %s\n", strings.Join(left, ", "))
	}
	fmt.Printf("suites: %d passed, %d failed\n", len(chosen)-len(bad), len(bad))
	if len(bad) > 0 {
		return fmt.Errorf("failed: %s", strings.Join(bad, ", "))
	}
	return nil
}

// forEach calls do for each named suite and continues after a failure.
func forEach(names []string, do func(*suite) error) error {
	chosen, _, err := choose(names)
	for _, s := range chosen {
		if failure := do(s); failure != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", s.name, failure))
		}
	}
	return err
}

// choose turns names into suites, and says which of the table were left.
func choose(names []string) (chosen []*suite, left []string, err error) {
	for i := range table {
		s := &table[i]
		switch {
		case slices.Contains(names, s.name), slices.Contains(names, "all"), slices.Contains(names, "core") && s.core:
			chosen = append(chosen, s)
		case slices.Contains(names, "core"):
			left = append(left, s.name)
		}
	}
	for _, name := range names {
		if name != "all" && name != "core" && find(name) == nil {
			return nil, nil, fmt.Errorf("no suite is called %s; `suites list` names them", name)
		}
	}
	if len(chosen) == 0 {
		return nil, nil, fmt.Errorf("name a suite, core or all")
	}
	return chosen, left, nil
}

// one installs a suite, runs it and judges it.
func one(ctx context.Context, here string, s *suite, server string, record bool, p part, entries []waiting.Entry) error {
	fmt.Printf("\n== %s: %s %s against %s\n", s.name, s.client, s.version, server)
	started := time.Now()
	if err := install(ctx, here, s); err != nil {
		return err
	}
	fmt.Printf("installed after %d s\n", int(time.Since(started).Seconds()))
	r, err := isolated(ctx, here, s, server, p)
	if err != nil {
		return err
	}
	baseline := filepath.Join(here, "baselines", s.name+".txt")
	kafka, err := readResult(baseline)
	if server == "kafka" {
		if err == nil && kafka.version == r.version && kafka.server == r.server && !p.resume {
			r.merge(kafka)
		}
		fmt.Printf("%s %s against %s: %d pass, %d fail, %d skipped, %d flaky over %d runs\n",
			s.name, s.version, r.server, r.count(passed), r.count(failed), r.count(skipped), r.count(flaky), r.runs)
		if record {
			return r.write(baseline)
		}
		return nil
	}
	if err == nil {
		if broken := judge(r, kafka, entries).broken; len(broken) > 0 {
			fmt.Printf("%d tests do not pass as they do against Apache Kafka; once more\n", len(broken))
			again, err := isolated(ctx, here, s, server, part{only: broken})
			if err != nil {
				return err
			}
			r.retried(broken, again)
		}
	}
	if record {
		if err := r.write(filepath.Join(here, "results", s.name+".txt")); err != nil {
			return err
		}
	}
	if err != nil {
		return fmt.Errorf("no baseline yet (suites run -server kafka -record %s): %w", s.name, err)
	}
	if kafka.version != s.version {
		return fmt.Errorf("the baseline is of %s: `suites run -server kafka -record %s`", kafka.version, s.name)
	}
	v := judge(r, kafka, entries)
	v.print(r, kafka)
	if !v.ok() {
		return fmt.Errorf("%d tests that pass against Apache Kafka do not, %d lines of waiting.txt are stale", len(v.broken), len(v.stale))
	}
	return nil
}
