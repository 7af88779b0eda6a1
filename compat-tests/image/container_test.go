package image

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"sluice/compat-tests/sluicetest"
)

// imageConfig is what the Dockerfile's last stage says of a container.
type imageConfig struct {
	user, stopSignal string
	env, cmd, health []string
}

// readDockerfile reads the instructions of the last stage that matter here.
func readDockerfile(t *testing.T) imageConfig {
	t.Helper()
	text, err := os.ReadFile("../../Dockerfile")
	if err != nil {
		t.Fatal(err)
	}
	stages := strings.Split(string(text), "\nFROM ")
	list := func(s string) (all []string) {
		if err := json.Unmarshal([]byte(s), &all); err != nil {
			t.Fatalf("Dockerfile: %s: %v", s, err)
		}
		return all
	}
	c := imageConfig{env: []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOSTNAME=container", "HOME=/var/lib/kafka"}} // what an engine adds
	for line := range strings.Lines(stages[len(stages)-1]) {
		instruction, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch instruction {
		case "USER":
			c.user = rest
		case "ENV":
			c.env = append(c.env, rest)
		case "STOPSIGNAL":
			c.stopSignal = rest
		case "CMD":
			c.cmd = list(rest)
		case "HEALTHCHECK":
			_, command, _ := strings.Cut(rest, "CMD ")
			c.health = list(command)
		}
	}
	if c.user == "" || c.cmd == nil || c.health == nil || c.stopSignal != "SIGTERM" {
		t.Fatalf("the Dockerfile's last stage: %+v", c)
	}
	return c
}

// newRoot lays the image's file system out: image/layout over image/base, here with Debian's BusyBox.
func newRoot(t *testing.T) string {
	t.Helper()
	sluicetest.Need(t, "busybox", "busybox-static")
	sluicetest.Need(t, "nc.openbsd", "netcat-openbsd")
	if os.Geteuid() != 0 {
		sluicetest.SkipMissing(t, "a root file system can only be entered by root")
	}
	root := filepath.Join(t.TempDir(), "root")
	if err := os.MkdirAll(filepath.Join(root, "etc"), 0o755); err != nil {
		t.Fatal(err)
	}
	hosts := []byte("127.0.0.1 localhost\n::1 localhost\n127.0.0.1 container\n") // an engine writes it
	if err := os.WriteFile(filepath.Join(root, "etc/hosts"), hosts, 0o644); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{
		{"../../image/base", root},
		{"../../image/layout", root, sluicetest.Binary(t)},
		{"chown", "-R", "1000:0", root + "/var/lib/kafka", root + "/mnt/shared"}, // what COPY --chown does
	} {
		if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", strings.Join(args, " "), err, out)
		}
	}
	return root
}

// container is a running container, as far as there is one without an engine: the image's root, user and environment in namespaces for
// mounts, processes and the network.
type container struct {
	t     *testing.T
	root  string
	image imageConfig
	env   []string
	cmd   *exec.Cmd
	out   lockedBuffer
	done  chan struct{}
	err   error
}

type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// enter is the script that becomes a container's first process. $VOLUMES lists the directories to turn into mount points.
const enter = `for v in $VOLUMES; do mount --bind "$0$v" "$0$v"; done; mount --bind /dev "$0/dev" && mount -t proc proc "$0/proc" && ip link set lo up && hostname container && root=$0 && user=$1 && shift && exec chroot --userspec="$user" "$root" "$@"`

// run starts a container. command is what takes the place of CMD; empty for CMD itself.
func run(t *testing.T, root string, env []string, command ...string) *container {
	t.Helper()
	c := &container{t: t, root: root, image: readDockerfile(t), done: make(chan struct{})}
	if command == nil {
		command = c.image.cmd
	}
	c.env = slices.Concat(c.image.env, env)
	c.cmd = exec.Command("unshare", slices.Concat([]string{"--mount", "--net", "--uts", "--pid", "--fork", "--kill-child", "sh", "-c", enter, root, c.image.user}, command)...)
	c.cmd.Env, c.cmd.Stdout, c.cmd.Stderr = c.env, &c.out, &c.out
	c.cmd.WaitDelay = time.Second
	if err := c.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		c.err = c.cmd.Wait()
		close(c.done)
	}()
	t.Cleanup(func() {
		if c.running() {
			_ = c.cmd.Process.Kill() // and with it the namespaces' processes
			<-c.done
		}
		if t.Failed() {
			t.Logf("the container's output:\n%s", c.out.String())
		}
	})
	return c
}

func (c *container) running() bool {
	select {
	case <-c.done:
		return false
	default:
		return true
	}
}

// waitForLog waits for a line that matches, as Testcontainers does, and fails the test after half a minute.
func (c *container) waitForLog(pattern string) {
	c.t.Helper()
	line := regexp.MustCompile(pattern)
	sluicetest.Eventually(c.t, 30*time.Second, func(context.Context) error {
		if line.MatchString(c.out.String()) {
			return nil
		}
		if !c.running() {
			c.t.Fatalf("the container has ended: %v", c.err)
		}
		return fmt.Errorf("no line matches %s", pattern)
	})
}

// first is the process id, as seen from here, of the container's first process.
func (c *container) first() string {
	c.t.Helper()
	var children string
	sluicetest.Eventually(c.t, 10*time.Second, func(context.Context) error { // unshare forks
		all, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", c.cmd.Process.Pid))
		if children = strings.TrimSpace(string(all)); err == nil && children == "" {
			err = errors.New("the container has no process")
		}
		return err
	})
	return children
}

// exec runs a command in the container, as `docker exec` does, for a minute at most.
func (c *container) exec(command ...string) (string, int) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	args := slices.Concat([]string{"--target", c.first(), "--mount", "--net", "--pid", "chroot", "--userspec=" + c.image.user, c.root}, command)
	cmd := exec.CommandContext(ctx, "nsenter", args...)
	cmd.Env = c.env
	out, err := cmd.CombinedOutput()
	var exited *exec.ExitError
	if err != nil && !errors.As(err, &exited) {
		c.t.Fatalf("exec %v: %v", command, err)
	}
	return string(out), cmd.ProcessState.ExitCode()
}

// must is exec of a command that succeeds.
func (c *container) must(command ...string) string {
	c.t.Helper()
	out, code := c.exec(command...)
	if code != 0 {
		c.t.Fatalf("exec %v: exit code %d\n%s", command, code, out)
	}
	return out
}

// stop sends the stop signal to the first process, as `docker stop` does, and returns how long it took to end.
func (c *container) stop() time.Duration {
	c.t.Helper()
	began := time.Now()
	if out, err := exec.Command("kill", "-TERM", c.first()).CombinedOutput(); err != nil {
		c.t.Fatalf("%v: %s", err, out)
	}
	select {
	case <-c.done:
	case <-time.After(10 * time.Second): // after which Docker kills
		c.t.Fatal("the container has not ended 10 s after its stop signal")
	}
	if c.err != nil {
		c.t.Errorf("the container ended with %v", c.err)
	}
	return time.Since(began)
}

// copyIn puts a file into the container, as `docker cp` does.
func (c *container) copyIn(name, content string, mode os.FileMode) {
	c.t.Helper()
	path := filepath.Join(c.root, name)
	if err := os.WriteFile(path+".part", []byte(content), mode); err != nil {
		c.t.Fatal(err)
	}
	if err := errors.Join(os.Chmod(path+".part", mode), os.Rename(path+".part", path)); err != nil {
		c.t.Fatal(err)
	}
}

// ownerOf is the user that a file of the container belongs to.
func ownerOf(t *testing.T, path string) uint32 {
	t.Helper()
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	return info.Sys().(*syscall.Stat_t).Uid
}
