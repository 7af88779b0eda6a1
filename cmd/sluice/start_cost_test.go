//go:build !race

package main

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"testing"
)

// Every command pays for package initialization, and from about 3 MB on, for a garbage collection too.
// `GODEBUG=inittrace=1 sluice version` lists the packages; sync.OnceValue defers a table or a pattern.
func TestCost_Initialization(t *testing.T) {
	const maxBytes = 2_700_000
	cmd := exec.CommandContext(t.Context(), "sluice", "version")
	cmd.Env = append(os.Environ(), "GODEBUG=inittrace=1")
	trace, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, trace)
	}
	total := 0
	for _, match := range regexp.MustCompile(`(?m)^init .* (\d+) bytes`).FindAllStringSubmatch(string(trace), -1) {
		bytes, _ := strconv.Atoi(match[1])
		total += bytes
	}
	if total == 0 || total > maxBytes {
		t.Errorf("initialization allocates %d bytes, want at most %d:\n%s", total, maxBytes, trace)
	}
}

func TestCost_ServeDeclaresNoOtherCommand(t *testing.T) {
	for _, args := range [][]string{nil, {"serve", "--ephemeral"}} {
		var names []string
		for _, cmd := range newRootCommandFor(args).Commands() {
			names = append(names, cmd.Name())
		}
		slices.Sort(names)
		if want := []string{"completion", "help", "serve"}; !slices.Equal(names, want) {
			t.Errorf("%q declares %q, want %q", args, names, want)
		}
	}
}

func TestCost_ACommandDeclaresOnlyItself(t *testing.T) {
	for _, c := range commands() {
		name := c.declare().Name()
		if got := commandsFor([]string{name}); name != "docs" && (len(got) != 1 || got[0].name != c.name) {
			t.Errorf("%s, listed as %s, declares %d commands", name, c.name, len(got))
		}
	}
}
