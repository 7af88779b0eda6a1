package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// installLimit is how long fetching and compiling a suite may take: librdkafka and its tests on a slow machine.
const installLimit = 25 * time.Minute

// home is the suite's folder in the cache: what its install script made, and the last run's output beside it.
func home(s *suite) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	return filepath.Join(cache, "sluice-suites", s.name), nil
}

// install runs the suite's install script in an empty folder, unless the same script has been through. It runs once more if it fails: registries do not
// always answer.
func install(ctx context.Context, here string, s *suite) error {
	dir, err := home(s)
	if err != nil {
		return err
	}
	env := []string{"HERE=" + here}
	if s.needs != "" {
		if err := install(ctx, here, find(s.needs)); err != nil {
			return err
		}
		env = append(env, "NEEDS="+filepath.Join(filepath.Dir(dir), s.needs))
	}
	mark := filepath.Join(dir, ".installed")
	if done, err := os.ReadFile(mark); err == nil && string(done) == s.install {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, installLimit)
	defer cancel()
	attempt := func() error {
		if err := errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o755)); err != nil {
			return err
		}
		log := filepath.Join(dir, "install.log")
		if err := bash(ctx, s.install, dir, log, env); err != nil {
			return fmt.Errorf("install: %w\n%s", err, end(log))
		}
		return nil
	}
	if err := attempt(); err != nil {
		fmt.Printf("%v\nonce more\n", err)
		if err := attempt(); err != nil {
			return err
		}
	}
	return os.WriteFile(mark, []byte(s.install), 0o644)
}

// part is what of a suite is to run: all of it, unless said otherwise.
type part struct {
	// resume goes on with a run that was interrupted, if the suite can.
	resume bool
	// only are the tests that somebody asks about. A suite that cannot run them alone runs whole.
	only []string
}

// isolated runs this program again in a network namespace of its own, and returns what the suite said there.
func isolated(ctx context.Context, here string, s *suite, server string, p part) (*result, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	dir, err := home(s)
	if err != nil {
		return nil, err
	}
	out := filepath.Join(dir, "result."+server+".txt")
	if err := os.RemoveAll(out); err != nil {
		return nil, err
	}
	args := []string{"inside", "-server", server, "-out", out}
	if p.resume {
		args = append(args, "-resume")
	}
	if len(p.only) > 0 {
		only := filepath.Join(dir, "only."+server+".txt")
		if err := os.WriteFile(only, []byte(strings.Join(p.only, "\n")+"\n"), 0o644); err != nil {
			return nil, err
		}
		args = append(args, "-only", only)
	}
	cmd := exec.CommandContext(ctx, self, append(args, s.name)...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = here, os.Stdout, os.Stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = time.Minute
	isolate(cmd)
	if err := cmd.Run(); err != nil {
		return nil, err
	}
	return readResult(out)
}

var serverNames = map[string]string{"sluice": "Sluice", "kafka": "Apache Kafka 4.4.0", noBroker: "no broker"}

func startServer(s *suite, server, here, work string) (stop func() error, err error) {
	if server == "kafka" {
		return startKafka(s, here, work)
	}
	return startSluice(s, work)
}

// inside is the other half of isolated: it starts the server, runs the suite, and writes what it said.
func inside(ctx context.Context, here string, args []string) error {
	flags := flag.NewFlagSet("inside", flag.ContinueOnError)
	server, out, only := flags.String("server", "", ""), flags.String("out", "", ""), flags.String("only", "", "")
	resume := flags.Bool("resume", false, "")
	if err := flags.Parse(args); err != nil {
		return err
	}
	s := find(flags.Arg(0))
	if s == nil {
		return fmt.Errorf("no suite is called %s", flags.Arg(0))
	}
	if err := loopbackUp(); err != nil {
		return err
	}
	dir, err := home(s)
	if err != nil {
		return err
	}
	work := filepath.Join(dir, "run."+*server)
	if *only != "" {
		work = filepath.Join(dir, "again."+*server)
	}
	if !*resume || !s.ownBrokers {
		if err := os.RemoveAll(work); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(filepath.Join(work, "out"), 0o755); err != nil {
		return err
	}
	r := &result{suite: s.name, version: s.version, runs: 1, date: time.Now().UTC().Format(time.DateOnly), commit: commit(here)}
	name, ok := serverNames[*server]
	if !ok {
		return fmt.Errorf("the server is sluice or kafka, not %q", *server)
	}
	r.server = name
	stop := func() error { return nil }
	if !s.ownBrokers && *server != noBroker {
		if stop, err = startServer(s, *server, here, work); stop != nil {
			defer func() { _ = stop() }()
		}
		if err != nil {
			return err
		}
		if err := warm(ctx); err != nil {
			return fmt.Errorf("%w\n%s", err, end(filepath.Join(work, "server.log")))
		}
	}
	started := time.Now()
	if err := r.runTests(ctx, s, *server, here, dir, work, *only); err != nil {
		return err
	}
	r.seconds = int(time.Since(started).Seconds())
	ended := stop()
	stop = func() error { return nil }
	if *server == "sluice" && ended != nil {
		return fmt.Errorf("the broker ended with %w\n%s", ended, end(filepath.Join(work, "server.log")))
	}
	return r.write(*out)
}

// runTests runs the suite's script within its budget and fills in the tests. What the script printed stays in the folder for whoever looks into a
// failure.
func (r *result) runTests(ctx context.Context, s *suite, server, here, dir, work, only string) error {
	budget := s.budget
	if server == noBroker {
		budget = auditBudget
	}
	ctx, cancel := context.WithTimeout(ctx, budget)
	defer cancel()
	log := filepath.Join(work, "output.log")
	env := []string{"NEEDS=" + filepath.Join(filepath.Dir(dir), s.needs), "SERVER=" + server, "BOOTSTRAP=" + bootstrap, "HERE=" + here, "OUT=" + filepath.Join(work, "out"),
		"TOOL=" + filepath.Join(here, "..", "reference", "kafka"), "ONLY=" + only}
	if server == noBroker {
		env = append(env, s.audit.env())
		if s.audit.single != "" {
			var err error
			r.tests, err = runSingly(ctx, s, dir, work, only, env)
			return err
		}
	}
	err := bash(ctx, s.run, dir, log, env)
	if ctx.Err() != nil {
		fmt.Printf("the suite's budget of %v is spent; what it has not run counts as not run\n", budget)
	}
	output, openErr := os.Open(log)
	if openErr != nil {
		return openErr
	}
	defer output.Close()
	var parseErr error
	why := messages{}
	r.tests, parseErr = s.parse(output, filepath.Join(work, "out"), why)
	if server != noBroker { // an audit expects its tests to fail
		why.hide(filepath.Dir(dir))
		why.hide(filepath.Dir(here))
		r.messages = why
	}
	if parseErr != nil || len(r.tests) == 0 {
		return fmt.Errorf("no test can be read from %s: %w\n%s", log, errors.Join(parseErr, err), end(log))
	}
	fmt.Printf("%d pass, %d fail, %d skipped; %s\n", r.count(passed), r.count(failed), r.count(skipped), log)
	return nil
}

// bash runs a script with its children in a process group of its own, all of which end with it.
func bash(ctx context.Context, script, dir, log string, env []string) error {
	out, err := os.Create(log)
	if err != nil {
		return err
	}
	defer out.Close()
	cmd := exec.CommandContext(ctx, "bash", "-euo", "pipefail", "-c", script)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, append(os.Environ(), env...), out, out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = 10 * time.Second
	err = cmd.Run()
	if cmd.Process != nil {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
	}
	return err
}

// end is the last of a file.
func end(path string) string {
	text, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	return string(text[max(0, len(text)-2000):])
}

// commit is what is checked out, with a + when files differ from it.
func commit(here string) string {
	head, err := git(here, "rev-parse", "--short", "HEAD")
	if err != nil {
		return "unknown"
	}
	if changed, err := modified(here); err != nil || changed != "" {
		head += "+"
	}
	return head
}

// modified lists the files that differ from the commit, but for those that a run writes.
func modified(here string) (string, error) {
	return git(here, "status", "--porcelain", "--", ":/", ":!results", ":!baselines", ":!audits",
		":!/docs/reference/compatibility.md", ":!/compat-tests/audit.md")
}

func git(dir string, args ...string) (string, error) {
	cmd := exec.Command("git", args...)
	cmd.Dir = dir
	out, err := cmd.Output()
	return strings.TrimRight(string(out), "\n"), err
}
