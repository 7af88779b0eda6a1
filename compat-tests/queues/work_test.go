package queues

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"sluice/client/queue"
	"sluice/client/queue/jobtext"
	"sluice/compat-tests/sluicetest"
)

// gatedJob runs until the file $0/open exists, and then exits with the code in its job's header. It
// leaves the process IDs of sluice and of itself in $0/pids.
const gatedJob = `echo $PPID $$ > "$0/pids"
echo "started $(cat)/$SLUICE_JOB_DELIVERY"
until [ -e "$0/open" ] || [ ! -d "$0" ]; do sleep 0.05; done
exit "$SLUICE_JOB_HEADER_CODE"`

// However `sluice queue work` or its command ends, no job is lost.
func TestQueueWork(t *testing.T) {
	broker := sluicetest.Start(t)
	cl := connect(t, broker.Address)
	queues := queue.NewClient(cl)

	type run struct {
		*sluicetest.Program
		sluice, command int // process IDs
		open            func()
	}
	for name, test := range map[string]struct {
		code        int
		act         func(*testing.T, run)
		exit        int
		ready, dead int64
	}{
		"reject": {code: 65, dead: 1, act: func(_ *testing.T, r run) { r.open() }},
		"ctrl-c": {act: func(t *testing.T, r run) {
			must(t)(syscall.Kill(-r.sluice, syscall.SIGINT)) // a terminal signals the whole group
			awaitOutput(t, r.Program, "stopping after")
			r.open()
		}},
		"terminated-twice": {exit: 1, ready: 1, act: func(t *testing.T, r run) {
			must(t)(syscall.Kill(r.sluice, syscall.SIGTERM))
			awaitOutput(t, r.Program, "stopping after")
			// Signals in quick succession count as one, so it takes several.
			sluicetest.Eventually(t, patience, func(context.Context) error {
				if strings.Contains(r.Output(), "killed the running commands") {
					return nil
				}
				return errors.Join(errors.New("the worker is still waiting"), syscall.Kill(r.sluice, syscall.SIGTERM))
			})
		}},
		"command-crashes": {ready: 1, act: func(t *testing.T, r run) { must(t)(syscall.Kill(r.command, syscall.SIGKILL)) }},
		"sluice-crashes": {exit: -1, ready: 1, act: func(t *testing.T, r run) {
			must(t)(syscall.Kill(r.sluice, syscall.SIGKILL))
			r.open()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			must(t)(queues.Create(t.Context(), queue.Spec{Name: name}))
			must(t)(cl.ProduceSync(t.Context(), jobtext.Records(name, fmt.Sprint("job code=", test.code))...).FirstErr())
			dir := t.TempDir()
			r := run{open: func() { must(t)(os.WriteFile(filepath.Join(dir, "open"), nil, 0o600)) }}
			r.Program = sluicetest.StartProgram(t, sluicetest.Program{Name: "worker", Command: []string{
				"setsid", sluicetest.Binary(t), "queue", "work", name, "-b", broker.Address, "--max", "1", "--", "sh", "-c", gatedJob, dir,
			}})
			awaitOutput(t, r.Program, "started job/1")
			pids, err := os.ReadFile(filepath.Join(dir, "pids"))
			must(t)(err)
			must(t)(fmt.Sscan(string(pids), &r.sluice, &r.command))

			test.act(t, r)
			if code := r.Wait(patience); code != test.exit {
				t.Errorf("exit code %d, want %d:\n%s", code, test.exit, r.Output())
			}
			sluicetest.Eventually(t, patience, func(ctx context.Context) error {
				d, err := queues.Describe(ctx, name)
				if err == nil && (d.Total() != test.ready || d.Ready != test.ready || d.Dead != test.dead) {
					return fmt.Errorf("%+v, dead %d", d.Counts, d.Dead)
				}
				return err
			})
		})
	}
}

func awaitOutput(t *testing.T, p *sluicetest.Program, text string) {
	t.Helper()
	sluicetest.Until(t, patience, "the output "+text, func() bool { return strings.Contains(p.Output(), text) })
}
