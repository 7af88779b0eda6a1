package storms

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"testing"

	"sluice/compat-tests/sluicetest"
)

// confine runs a node in a cgroup below the test's own, in which the kernel kills it beyond limitMiB. That
// needs root and the memory controller of cgroup v1. Elsewhere, only the Go runtime gets the limit.
func confine(t testing.TB, p *sluicetest.Process, limitMiB int) {
	t.Helper()
	dir, err := newCgroup()
	if err != nil {
		t.Logf("using GOMEMLIMIT instead of a cgroup: %v", err)
		p.Env = containerEnv(limitMiB)
		return
	}
	t.Cleanup(func() {
		if p.Running() {
			p.Kill()
		}
		must(t, os.Remove(dir))
	})
	must(t, os.WriteFile(dir+"/memory.limit_in_bytes", fmt.Append(nil, limitMiB<<20), 0o600))
	must(t, os.WriteFile(dir+"/memory.swappiness", []byte("0"), 0o600))
	p.Under = []string{"sh", "-c", `echo $$ > "$0/cgroup.procs" && exec "$@"`, dir}
}

// requireCgroup skips a test that expects a refusal, which GOMEMLIMIT does not cause.
func requireCgroup(t *testing.T) {
	t.Helper()
	dir, err := newCgroup()
	if err != nil {
		sluicetest.SkipMissing(t, "needs a cgroup: %v", err)
	}
	must(t, os.Remove(dir))
}

func newCgroup() (dir string, err error) {
	groups, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return "", err
	}
	own := regexp.MustCompile(`:memory:(.*)`).FindSubmatch(groups)
	if own == nil {
		return "", errors.New("no memory controller of cgroup v1")
	}
	return os.MkdirTemp("/sys/fs/cgroup/memory"+string(own[1]), "sluice-")
}
