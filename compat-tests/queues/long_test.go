package queues

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client/queue"
	"sluice/client/queue/jobtext"
	"sluice/compat-tests/sluicetest"
)

// The default outlasts franz-go's idle connection, and the poll interval of Java and librdkafka. Java
// closes an idle connection after nine minutes.
var longJob = flag.Duration("long-job", 310*time.Second, "how long the job of TestLongJob takes")

// withLongJob copies an example, and makes its slow job take longJob.
func withLongJob(t *testing.T, example, oneSecond, format string) string {
	source, err := os.ReadFile(examples + example)
	must(t)(err)
	if !strings.Contains(string(source), oneSecond) {
		t.Fatalf("%s lacks %s", example, oneSecond)
	}
	path := filepath.Join(t.TempDir(), filepath.Base(example))
	changed := strings.Replace(string(source), oneSecond, fmt.Sprintf(format, int(longJob.Seconds())), 1)
	must(t)(os.WriteFile(path, []byte(changed), 0o600))
	return path
}

// Each example worker runs a long job once, and then the key's next job. The jobs of other keys run once
// too: a client that fetched them during the long job would let their locks expire.
func TestLongJob(t *testing.T) {
	t.Parallel()
	franzGo := []string{t.TempDir() + "/worker"}
	sluicetest.Install(t, "the Go worker", examples+"go", "go", "build", "-o", franzGo[0],
		withLongJob(t, "go/worker.go", "time.Sleep(time.Second)", "time.Sleep(%d * time.Second)"))
	java := sluicetest.Java(sluicetest.InstallJava(t, examples+"java/pom.xml", "out/java"),
		withLongJob(t, "java/Worker.java", "Thread.sleep(1000)", "Thread.sleep(%d_000)"))
	python := []string{
		sluicetest.InstallPython(t, "out/python", confluentKafka), withLongJob(t, "python/worker.py", "time.sleep(1)", "time.sleep(%d)"),
	}
	impatient := sluicetest.Start(t, "--set", "connections.max.idle.ms=20000")
	patient := sluicetest.Start(t, "--set", fmt.Sprint("connections.max.idle.ms=", (2**longJob).Milliseconds()))
	jobs := []string{"k:slow", "k:next", "a:quick-a", "b:quick-b", "c:quick-c"}

	// The cases run side by side, whatever -parallel says, because they only wait.
	cases := []struct {
		name    string // also of its queue
		command []string
		broker  *sluicetest.Process
		lock    time.Duration
		workers int

		client  *kgo.Client
		running []*sluicetest.Program
	}{
		{name: "franz-go-short-lock", command: franzGo, broker: impatient, lock: 15 * time.Second, workers: 2},
		{name: "franz-go-long-lock", command: franzGo, broker: impatient, lock: time.Hour, workers: 2},
		{name: "java-short-lock", command: java, broker: impatient, lock: 15 * time.Second, workers: 2},
		// Without a second worker, the quick jobs are still waiting at each renewal.
		{name: "franz-go-alone", command: franzGo, broker: impatient, lock: 15 * time.Second, workers: 1},
		{name: "java-alone", command: java, broker: impatient, lock: 15 * time.Second, workers: 1},
		{name: "librdkafka-long-lock", command: python, broker: impatient, lock: time.Hour, workers: 2},
		// This client cannot renew a lock, so a second worker would get the job.
		{name: "librdkafka-short-lock", command: python, broker: patient, lock: 15 * time.Second, workers: 1},
	}
	for i := range cases {
		c := &cases[i]
		c.client = connect(t, c.broker.Address)
		must(t)(queue.NewClient(c.client).Create(t.Context(), queue.Spec{Name: c.name, FIFO: true, Lock: c.lock}))
		must(t)(c.client.ProduceSync(t.Context(), jobtext.Records(c.name, jobs...)...).FirstErr())
		for range c.workers {
			command := append(slices.Clone(c.command), c.broker.Address, c.name)
			c.running = append(c.running, sluicetest.StartProgram(t, sluicetest.Program{Name: c.name, Command: command}))
		}
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			var output string
			sluicetest.Until(t, *longJob+2*patience, "a run for each job", func() bool {
				output = ""
				for _, worker := range c.running {
					output += worker.Output()
				}
				return strings.Count(output, " attempt ") >= len(jobs)
			})
			if strings.Count(output, " attempt ") != len(jobs) || strings.Count(output, " attempt 1\n") != len(jobs) {
				t.Fatalf("the workers ran:\n%s", output)
			}
			awaitCounts(t, queue.NewClient(c.client), c.name, 0, 0)
			for _, worker := range c.running {
				if !worker.Running() {
					t.Errorf("a worker has ended:\n%s", worker.Output())
				}
			}
		})
	}
}
