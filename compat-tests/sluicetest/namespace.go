package sluicetest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
)

// Namespace is a network namespace of a test's own: its ports are free, whatever runs on the machine.
type Namespace string

var namespaces atomic.Int64

// NewNamespace makes one with a loopback interface, or calls SkipMissing. It is gone when the test ends.
func NewNamespace(t testing.TB, name string) Namespace {
	t.Helper()
	Need(t, "ip", "iproute2")
	n := Namespace(fmt.Sprintf("sluice-%d-%d-%s", os.Getpid(), namespaces.Add(1), name))
	if out, err := exec.Command("ip", "netns", "add", string(n)).CombinedOutput(); err != nil {
		SkipMissing(t, "no network namespace could be made (%v: %s). Run this as root.", err, strings.TrimSpace(string(out)))
	}
	t.Cleanup(func() {
		if out, err := exec.Command("ip", "netns", "delete", string(n)).CombinedOutput(); err != nil {
			t.Errorf("delete the network namespace %s: %v: %s", n, err, out)
		}
	})
	n.Run(t, "ip link set lo up")
	return n
}

// Exec is the program, with arguments, that runs another one in the namespace.
func (n Namespace) Exec() []string { return []string{"ip", "netns", "exec", string(n)} }

// Enter is Exec without the copy of the mounts, which would keep an unmounted file system in use.
// The program does not see the names of Resolve.
func (n Namespace) Enter() []string { return []string{"nsenter", "--net=/run/netns/" + string(n)} }

// Resolve lets a name lead to an address for all programs there.
func (n Namespace) Resolve(t testing.TB, name, address string) {
	t.Helper()
	dir := filepath.Join("/etc/netns", string(n)) // which ip lays over /etc
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	hosts := fmt.Sprintf("127.0.0.1 localhost\n::1 localhost\n%s %s\n", address, name)
	if err := os.WriteFile(filepath.Join(dir, "hosts"), []byte(hosts), 0o644); err != nil {
		t.Fatal(err)
	}
}

// Run runs a command there, given as words with spaces between them, to its success.
func (n Namespace) Run(t testing.TB, line string) {
	t.Helper()
	if out, err := exec.Command("ip", append(n.Exec()[1:], strings.Fields(line)...)...).CombinedOutput(); err != nil {
		t.Fatalf("%s, in %s: %v\n%s", line, n, err, out)
	}
}

// Need installs a program of a Debian package when it is missing, or calls SkipMissing.
func Need(t testing.TB, program, debianPackage string) {
	t.Helper()
	if _, err := exec.LookPath(program); err == nil {
		return
	}
	install := "apt-get update -q && apt-get -o DPkg::Lock::Timeout=600 install -y -q --no-install-recommends " + debianPackage
	if out, err := exec.Command("sh", "-c", install).CombinedOutput(); err != nil {
		SkipMissing(t, "there is no %s, and %s could not be installed: %v\n%s", program, debianPackage, err, out)
	}
}
