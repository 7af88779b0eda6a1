package containers

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice/compat-tests/sluicetest"
)

// timeout bounds each command and each wait. Only a failing test reaches it.
const timeout = 10 * time.Minute

const socket = "/run/engine.sock"

// boot is the first process of the engine's namespaces. crun rejects hybrid cgroups, so it mounts
// version 2. Bash stays as the first process to reap the containers' monitors.
const boot = `set -e
for dir in /run /dev/shm /var/lib/containers; do mkdir -p $dir; mount -t tmpfs none $dir; done
mount -t cgroup2 none /sys/fs/cgroup
ip link set lo up
podman system service --time 0 unix://` + socket + ` &
wait $!`

// engine is Podman with a Docker API socket, in network, mount and PID namespaces of its own. It
// can reach no other host, and its containers, images and firewall rules end with the test.
type engine struct {
	// pid is the unshare process that holds the namespaces.
	pid int
	// env is the environment of every command in the namespaces.
	env []string
}

func startEngine(t *testing.T) *engine {
	t.Helper()
	for _, program := range []string{"podman", "crun", "docker-compose", "debootstrap", "busybox", "kcat"} {
		if _, err := exec.LookPath(program); err != nil {
			sluicetest.SkipMissing(t, "%v. `make test-full PART=containers` installs it.", err)
		}
	}
	if out, err := exec.CommandContext(t.Context(), "unshare", "--net", "--mount", "true").CombinedOutput(); err != nil {
		sluicetest.SkipMissing(t, "cannot create namespaces (%v: %s). Run this as root.", err, out)
	}
	e := &engine{env: []string{
		"PATH=" + os.Getenv("PATH"),
		"HOME=" + t.TempDir(), // hides the user's settings for Docker and Testcontainers
		"CONTAINERS_CONF=" + absolute(t, "containers.conf"),
		"CONTAINERS_STORAGE_CONF=" + absolute(t, "storage.conf"),
		"DOCKER_HOST=unix://" + socket,
		// The libraries' helper images cannot be pulled.
		"TESTCONTAINERS_RYUK_DISABLED=true", "TESTCONTAINERS_CHECKS_DISABLE=true",
		// The test itself may run in a container, which the libraries would take for one of the engine's.
		"TESTCONTAINERS_HOST_OVERRIDE=localhost", "TESTCONTAINERS_CONNECTION_MODE=docker_host",
	}}
	holder := exec.CommandContext(t.Context(), "unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "bash", "-c", boot)
	holder.Env = e.env
	var log strings.Builder
	holder.Stderr = &log
	holder.WaitDelay = time.Minute
	must(t, holder.Start())
	t.Cleanup(func() {
		_ = holder.Wait() // The end of the test kills it.
		if t.Failed() {
			t.Logf("the engine's log:\n%s", &log)
		}
	})
	e.pid = holder.Process.Pid
	sluicetest.Eventually(t, time.Minute, func(context.Context) error {
		_, err := os.Stat(fmt.Sprintf("/proc/%d/root%s", e.pid, socket))
		return err
	})
	return e
}

// command prepares a command that runs on the engine's host, in the test's directory.
func (e *engine) command(ctx context.Context, line ...string) *exec.Cmd {
	namespaces := fmt.Sprintf("/proc/%d/ns/", e.pid)
	enter := []string{"--net=" + namespaces + "net", "--mount=" + namespaces + "mnt", "--pid=" + namespaces + "pid_for_children", fmt.Sprintf("--wd=/proc/%d/cwd", e.pid)}
	cmd := exec.CommandContext(ctx, "nsenter", slices.Concat(enter, line)...)
	cmd.Env = e.env
	cmd.WaitDelay = time.Second // Killing nsenter leaves its child, which holds the pipes.
	return cmd
}

// try runs a command and returns its standard output. The error includes all output.
func (e *engine) try(ctx context.Context, line ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var stderr strings.Builder
	cmd := e.command(ctx, line...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s%s", strings.Join(line, " "), err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}

// run is try for a command that must succeed.
func (e *engine) run(t *testing.T, line ...string) string {
	t.Helper()
	out, err := e.try(t.Context(), line...)
	must(t, err)
	return out
}

// awaitHealthy runs the image's health check until it passes. Without systemd, Podman has no timer
// that would run it.
func (e *engine) awaitHealthy(t *testing.T, container string) {
	t.Helper()
	sluicetest.Eventually(t, timeout, func(ctx context.Context) error {
		_, err := e.try(ctx, "podman", "healthcheck", "run", container)
		return err
	})
}

// pinBridgeAddress works around netavark 1.4, whose bridges borrow the MAC address of a container's
// port. When that container stops, the others lose DNS until their ARP entries expire.
func (e *engine) pinBridgeAddress(t *testing.T, network string) {
	t.Helper()
	bridge := e.run(t, "podman", "network", "inspect", "--format", "{{.NetworkInterface}}", network)
	address := strings.Fields(e.run(t, "ip", "-brief", "link", "show", bridge))[2]
	e.run(t, "ip", "link", "set", bridge, "address", address)
}

// removeContainersAfter frees the published ports when the test ends, and logs the containers'
// output if it has failed.
func (e *engine) removeContainersAfter(t *testing.T) {
	t.Cleanup(func() {
		ctx := context.WithoutCancel(t.Context())
		if t.Failed() {
			out, err := e.try(ctx, "sh", "-c", "for c in $(podman ps -aq); do podman logs --names --tail 40 $c 2>&1; done")
			t.Logf("the containers' output (%v):\n%s", err, out)
		}
		_, err := e.try(ctx, "podman", "rm", "--all", "--force", "--volumes", "--time", "0")
		must(t, err)
	})
}

func absolute(t *testing.T, path string) string {
	t.Helper()
	path, err := filepath.Abs(path)
	must(t, err)
	return path
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
