// Package tutorials follows the tutorials of the manual as a new user would: it runs their commands
// verbatim in a fresh copy of the examples, and compares the output with the page. The Compose
// tutorial needs an engine, so package containers follows it.
package tutorials

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"sluice/compat-tests/sluicetest"
)

func TestFirstApplication(t *testing.T) {
	page := sluicetest.ReadPage(t, "../../docs/start/first-application.md")
	for _, language := range []string{"Java", "Python", "Go", "Node"} {
		t.Run(language, func(t *testing.T) {
			u := newUser(t)
			u.startBroker(page.Block(t, "Start a broker 1"))
			u.run(page.Block(t, "Start a broker 2"))
			u.install(page.Block(t, language+" 1"))

			program := page.Block(t, language+" 2")
			page.WantOutput(t, "Start a broker 3", u.run(program))
			page.WantOutput(t, "Run it again 1", u.run(program))

			output := u.run(page.Block(t, "Run it again 2"))
			page.WantOutput(t, "Run it again 3", output)
			if !regexp.MustCompile(`orders +0 +4 +4 +0\b`).MatchString(output) {
				t.Errorf("the group has not committed offset 4 without lag:\n%s", output)
			}
		})
	}
	page.WantAllUsed(t)
}

func TestFaults(t *testing.T) {
	page := sluicetest.ReadPage(t, "../../docs/guides/test-controls.md")
	u := newUser(t)
	u.install(page.Block(t, "Run the examples 1"))
	page.WantOutput(t, "Run the examples 3", u.run(page.Block(t, "Run the examples 2")))
	// The first runs until Ctrl-C, and the second needs its broker.
	page.Omit(t, "Controls 1", "Faults 1")
	page.WantAllUsed(t)
}

// user has a terminal in a fresh clone, with Sluice installed.
type user struct {
	t *testing.T
	// network is where everything but an installation runs, so that the default ports are free.
	network sluicetest.Namespace
	// path is the assignment of PATH that makes sluice the binary under test.
	path string
	// dir is the terminal's working directory. Only install changes it.
	dir string
}

func newUser(t *testing.T) *user {
	t.Helper()
	bin := t.TempDir()
	if err := os.Symlink(sluicetest.Binary(t), filepath.Join(bin, "sluice")); err != nil {
		t.Fatal(err)
	}
	u := &user{t: t, network: sluicetest.NewNamespace(t, "tutorial"), path: "PATH=" + bin + ":" + os.Getenv("PATH"), dir: t.TempDir()}
	// The Python package builds the binary from the sources around it, so it stays in the checkout.
	const clone = `git -C ../.. ls-files -z --cached --others --exclude-standard examples compat-tests/fixtures |
		tar -C ../.. --null -cf - -T - | tar -C "$0" -xf - && ln -s "$(realpath ../../packaging)" "$0"`
	if out, err := exec.CommandContext(t.Context(), "bash", "-o", "pipefail", "-c", clone, u.dir).CombinedOutput(); err != nil {
		t.Fatalf("copy the examples: %v\n%s", err, out)
	}
	return u
}

// startBroker runs a one-line command in another terminal, and waits until the broker is ready.
func (u *user) startBroker(line string) {
	u.t.Helper()
	u.start("broker", line)
	u.run("sluice wait --timeout 2m")
}

// start runs a one-line command in another terminal.
func (u *user) start(name, line string) *sluicetest.Program {
	u.t.Helper()
	command := append(u.network.Exec(), "env", u.path, "sh", "-c", "exec "+line)
	return sluicetest.StartProgram(u.t, sluicetest.Program{Name: name, Dir: u.dir, Command: command})
}

// install runs commands that need a package registry, and stays in the directory where they end.
func (u *user) install(script string) {
	u.t.Helper()
	record := filepath.Join(u.t.TempDir(), "pwd")
	sluicetest.Install(u.t, "the tutorial's packages", u.dir, "sh", "-ec", script+`pwd > "$0"`, record)
	dir, err := os.ReadFile(record)
	if err != nil {
		u.t.Fatal(err)
	}
	u.dir = strings.TrimSpace(string(dir))
}

// run runs commands that must succeed, and returns their output.
func (u *user) run(script string) string {
	u.t.Helper()
	// timeout(1) ends the whole process group.
	line := append(u.network.Exec(), "env", u.path, "timeout", "5m", "sh", "-ec", script)
	cmd := exec.CommandContext(u.t.Context(), line[0], line[1:]...)
	cmd.Dir = u.dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		u.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	u.t.Logf("%s%s", script, out)
	return string(out)
}
