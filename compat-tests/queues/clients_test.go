// Package queues tests the queue features with real share consumers, and beside RabbitMQ and Kafka.
package queues

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client/queue"
	"sluice/client/queue/jobtext"
	"sluice/compat-tests/sluicetest"
)

const (
	patience       = time.Minute
	examples       = "../../examples/queue/"
	confluentKafka = "confluent-kafka==2.17.0"
)

// must fails the test if the last of a call's results is an error.
func must(t testing.TB) func(...any) {
	return func(results ...any) {
		t.Helper()
		if err := results[len(results)-1]; err != nil {
			t.Fatal(err)
		}
	}
}

func connect(t testing.TB, address string, options ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(options, kgo.SeedBrokers(address), kgo.MetadataMinAge(100*time.Millisecond))...)
	must(t)(err)
	t.Cleanup(cl.Close)
	return cl
}

func awaitCounts(t testing.TB, queues *queue.Client, name string, delayed, dead int64) {
	t.Helper()
	sluicetest.Eventually(t, patience, func(ctx context.Context) error {
		d, err := queues.Describe(ctx, name)
		if err == nil && (d.Error != "" || d.Total() != delayed || d.Delayed != delayed || d.Dead != dead) {
			return fmt.Errorf("%+v, dead %d %s", d.Counts, d.Dead, d.Error)
		}
		return err
	})
}

var codecs = []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()}

// The example workers consume a queue that has every feature.
func TestWorkers(t *testing.T) {
	for name, install := range map[string]func(*testing.T) []string{
		"franz-go": func(t *testing.T) []string {
			binary := t.TempDir() + "/worker"
			sluicetest.Install(t, "the Go worker", examples+"go", "go", "build", "-o", binary)
			return []string{binary}
		},
		"java": func(t *testing.T) []string {
			return sluicetest.Java(sluicetest.InstallJava(t, examples+"java/pom.xml", "out/java", examples+"java/Worker.java"), "Worker")
		},
		"librdkafka": func(t *testing.T) []string {
			return []string{sluicetest.InstallPython(t, "out/python", confluentKafka), examples + "python/worker.py"}
		},
	} {
		t.Run(name, func(t *testing.T) {
			command := install(t)
			t.Run("features", func(t *testing.T) { testWorker(t, command) })
			t.Run("slow jobs", func(t *testing.T) { testSlowJobs(t, command) })
		})
	}
}

// testSlowJobs gives three workers more work than fits in one lock. Each job must run once.
func testSlowJobs(t *testing.T, command []string) {
	const jobs = 40
	broker := sluicetest.Start(t)
	cl := connect(t, broker.Address)
	queues := queue.NewClient(cl)
	must(t)(queues.Create(t.Context(), queue.Spec{Name: "q", Configs: jobtext.Pairs("sluice.share.lock.duration.ms=10000")}))
	must(t)(cl.ProduceSync(t.Context(), jobtext.Records("q", slices.Repeat([]string{"slow"}, jobs)...)...).FirstErr())
	var workers []*sluicetest.Program
	for range 3 {
		workers = append(workers, sluicetest.StartProgram(t, sluicetest.Program{Name: "worker", Command: append(slices.Clone(command), broker.Address, "q")}))
	}
	executions := func(text string) (n int) {
		for _, worker := range workers {
			n += strings.Count(worker.Output(), text)
		}
		return n
	}
	sluicetest.Until(t, 2*patience, "the executions", func() bool { return executions("slow attempt ") >= jobs })
	if first := executions("slow attempt 1\n"); first != jobs {
		t.Fatalf("only %d of the first %d executions are first attempts", first, jobs)
	}
	awaitCounts(t, queues, "q", 0, 0)
	if all := executions("slow attempt "); all != jobs {
		t.Errorf("%d jobs ran %d times", jobs, all)
	}
}

// sendRound produces one set of jobs for each codec, with and without transactions. In the jobs, @
// stands for the number of the set.
func sendRound(t *testing.T, address string, jobs ...string) {
	for set := range sets {
		options := []kgo.Opt{kgo.ProducerBatchCompression(codecs[set/2])}
		records := func(suffix string) (all []*kgo.Record) {
			for _, job := range jobs {
				r := jobtext.Records("q", strings.ReplaceAll(job, "@", fmt.Sprint(set))+" compressible="+strings.Repeat("x", 200))[0]
				r.Value, all = append(r.Value, suffix...), append(all, r)
			}
			return all
		}
		if set%2 == 0 {
			must(t)(connect(t, address, options...).ProduceSync(t.Context(), records("")...).FirstErr())
			continue
		}
		cl := connect(t, address, append(options, kgo.TransactionalID("x"))...)
		for _, suffix := range []string{"-aborted", ""} {
			must(t)(cl.BeginTransaction())
			must(t)(cl.ProduceSync(t.Context(), records(suffix)...).FirstErr())
			must(t)(cl.EndTransaction(t.Context(), suffix == ""))
		}
	}
}

const sets = 10

func testWorker(t *testing.T, command []string) {
	broker := sluicetest.Start(t, "--set", "sluice.queue.sweep.interval.ms=100")
	cl := connect(t, broker.Address)
	queues := queue.NewClient(cl)
	must(t)(queues.Create(t.Context(), queue.Spec{
		Name: "q", FIFO: true, DeleteOnAck: true, Backoff: 10 * time.Minute, Bind: []string{"eu.#"}, BindHeaders: []string{"ok"},
		Configs: jobtext.Pairs("sluice.share.dedup.content.enable=true", "sluice.share.ttl.header=ttl"),
	}))
	set := func(configs ...string) {
		if out, code := sluicetest.Run(t, nil, append([]string{"config", "set", "group", "q", "-b", broker.Address}, configs...)...); code != 0 {
			t.Fatal(out)
		}
	}
	// Dense enough to be sent from the log's file, with markers and aborted batches in between.
	sendRound(t, broker.Address, "eu.x@:x@ ok", "eu.y@:y@ ok", "eu.z@:z@ ok")
	worker, seen := sluicetest.StartProgram(t, sluicetest.Program{Name: "worker", Command: append(command, broker.Address, "q")}), 0
	// expect checks the worker's new lines. The jobs of a chain, JOB/ATTEMPT, must come in order.
	expect := func(chains ...string) {
		t.Helper()
		var lines []string
		total := sets * len(strings.Fields(strings.Join(chains, " ")))
		sluicetest.Until(t, patience, "the worker's output", func() bool {
			all := strings.Split(strings.ReplaceAll(worker.Output(), " attempt ", "\t"), "\n")
			lines = slices.DeleteFunc(all[:len(all)-1], func(line string) bool { return !strings.Contains(line, "\t") })[seen:]
			return len(lines) >= total
		})
		for set := range sets {
			for _, chain := range chains {
				want := strings.Split(strings.NewReplacer("@", fmt.Sprint(set), "/", "\t").Replace(chain), " ")
				if got := slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return !slices.Contains(want, line) }); len(lines) != total || !slices.Equal(got, want) {
					t.Fatalf("want %q among %d lines, got %q", want, total, lines)
				}
			}
		}
		seen += total
	}
	expect("x@/1", "y@/1", "z@/1")

	sendRound(t, broker.Address, "eu.a@:first@ ok dedup-id=@", "eu.a@:same-id ok dedup-id=@", "eu.x@:x@ ok", "us.a:other-key ok", "eu.a:no-header",
		"eu.a@:second@ ok", "eu.a@:flaky@ ok", "eu.b@:late@ ok delay-ms=3600000", "eu.c@:invalid@ ok")
	expect("first@/1 second@/1 flaky@/1", "invalid@/1")
	awaitCounts(t, queues, "q", 2*sets, sets)
	must(t)(queues.Redrive(t.Context(), "q", queue.RedriveOptions{}))
	expect("invalid@/1")
	letters := func() []queue.Message {
		letters, err := queues.PeekDead(t.Context(), "q", 1)
		must(t)(err)
		return letters
	}
	if awaitCounts(t, queues, "q", 2*sets, sets); letters()[0].Headers[0].Key != "ok" {
		t.Errorf("a dead letter has the headers %s", letters()[0].Headers)
	}

	sendRound(t, broker.Address, "eu.a@:expired@ ok ttl=1", "eu.a@:last@ ok", "eu.d@:soon@ ok delay-ms=200")
	expect("soon@/1")
	set("sluice.share.retry.backoff.ms=50", "sluice.share.delay.header=none")
	expect("flaky@/2 flaky@/3 last@/1", "late@/1")
	awaitCounts(t, queues, "q", 0, 2*sets)

	set("sluice.share.dedup.window.ms=1")
	sluicetest.Until(t, patience, "an empty log", func() bool {
		starts, _ := kadm.NewClient(cl).ListStartOffsets(t.Context(), "q")
		ends, _ := kadm.NewClient(cl).ListEndOffsets(t.Context(), "q")
		return starts["q"][0].Offset == max(1, ends["q"][0].Offset)
	})
}
