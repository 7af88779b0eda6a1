package sluicetest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// installLimit is how long an installation may take, with what it compiles.
const installLimit = 15 * time.Minute

// javaOptions is the caller's setting. A test's own, such as one that turns DNS off, would keep Maven from its registry.
var javaOptions = "JAVA_TOOL_OPTIONS=" + os.Getenv("JAVA_TOOL_OPTIONS")

// Install runs a command in a folder that makes something of a package registry runnable, and once more if it fails: registries do not always answer.
// Tests of several packages, which run at the same time, install one after the other, as some do in the same place. What cannot be installed cannot be
// tested, so the test fails.
func Install(t testing.TB, what, dir string, command ...string) {
	t.Helper()
	lock, err := os.OpenFile(filepath.Join(os.TempDir(), fmt.Sprintf("sluice-install-%d.lock", os.Getuid())), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	attempt := func() ([]byte, error) {
		ctx, cancel := context.WithTimeout(t.Context(), installLimit)
		defer cancel()
		cmd := exec.CommandContext(ctx, command[0], command[1:]...)
		cmd.Dir, cmd.WaitDelay = dir, time.Minute
		cmd.Env = append(cmd.Environ(), javaOptions)
		return cmd.CombinedOutput()
	}
	out, err := attempt()
	if err != nil {
		t.Logf("install %s: %v; once more\n%s", what, err, out)
		out, err = attempt()
	}
	if err != nil {
		t.Fatalf("could not install %s, so it is not tested: %v\n%s", what, err, out)
	}
}

// InstallJava makes Java programs runnable and returns their class path: it fetches what pom names into out and compiles the sources there, each only
// if it has changed since. All paths are relative to the test's folder.
func InstallJava(t testing.TB, pom, out string, sources ...string) string {
	t.Helper()
	const script = `set -e; pom=$1 out=$2; shift 2; mkdir -p "$out"
cmp -s "$pom" "$out/pom.xml" || { rm -rf "$out"/*; mvn -q -B -f "$pom" dependency:copy-dependencies -DoutputDirectory="$out"; cp "$pom" "$out/pom.xml"; }
for source; do class=$(basename "$source" .java)
cmp -s "$source" "$out/$class.java" || { javac -nowarn -Xlint:none -cp "$out/*:$out" -d "$out" "$source"; cp "$source" "$out/"; }; done`
	absolute, err := filepath.Abs(out)
	if err != nil {
		t.Fatal(err)
	}
	Install(t, pom, "", append([]string{"bash", "-c", script, "install", pom, absolute}, sources...)...)
	return absolute + ":" + absolute + "/*"
}

// InstallPython makes a Python with these packages in a folder, relative to the test's, and returns its path.
// A .python-version above that folder chooses the release.
func InstallPython(t testing.TB, out string, packages ...string) string {
	t.Helper()
	const script = `set -e; out=$1; shift; [ -f "$out/.done" ] || { mkdir -p "$out"; cd "$out"; python3 -m venv .; "$out/bin/pip" install -q --disable-pip-version-check "$@"; touch "$out/.done"; }`
	absolute, err := filepath.Abs(out)
	if err != nil {
		t.Fatal(err)
	}
	Install(t, fmt.Sprint(packages), "", append([]string{"bash", "-c", script, "install", absolute}, packages...)...)
	return filepath.Join(absolute, "bin/python")
}
