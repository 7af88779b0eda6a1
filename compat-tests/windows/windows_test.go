// Package windows runs the Windows build of the broker under Wine, which refuses as Windows does to delete or rename what is open without
// leave to share it: the rules that storage has to live with there. Paths, locks and sockets are those of Windows, too. Without wine64 and
// x86_64-w64-mingw32-gcc the test is skipped, or fails under make test-full.
package windows

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/compat-tests/sluicetest"
)

// TestWindows has segments retained and compacted away while a consumer holds them open, topics deleted and made again under the same name,
// a second broker refused the directory and the address, and the process killed: what was acknowledged is there.
func TestWindows(t *testing.T) {
	wine := prepareWine(t)
	p := sluicetest.New(t, "--set", "log.retention.check.interval.ms=500", "--set", "log.initial.task.delay.ms=100",
		"--set", "log.segment.delete.delay.ms=0", "--set", "log.cleaner.backoff.ms=100")
	p.Under = wine
	t.Cleanup(p.Kill) // Wine does not hand on SIGTERM
	start := func() {
		p.Launch()
		p.WaitReady()
	}
	start()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	client := open(t, p.Address)
	admin := kadm.NewClient(client)
	str := func(s string) *string { return &s }
	segments := map[string]*string{"segment.bytes": str("1048576")}
	retained := map[string]*string{"segment.bytes": str("1048576"), "retention.bytes": str("2097152")}
	compacted := map[string]*string{"segment.bytes": str("1048576"), "cleanup.policy": str("compact"), "min.cleanable.dirty.ratio": str("0.01")}
	for topic, configs := range map[string]map[string]*string{"kept": segments, "retained": retained, "compacted": compacted} {
		if _, err := admin.CreateTopic(ctx, 1, 1, configs, topic); err != nil {
			t.Fatal(err)
		}
	}

	// Five segments each, a consumer at the first.
	const records = 300
	value := strings.Repeat("v", 20_000)
	reader := open(t, p.Address, kgo.ConsumeTopics("retained", "compacted"), kgo.FetchMaxPartitionBytes(20_000))
	for i := range records {
		for _, topic := range []string{"kept", "retained", "compacted"} {
			r := &kgo.Record{Topic: topic, Key: fmt.Appendf(nil, "key %d", i%10), Value: fmt.Appendf(nil, "%d %s", i, value)}
			if err := client.ProduceSync(ctx, r).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		if i%50 == 0 {
			reader.PollRecords(ctx, 1)
		}
	}
	sluicetest.Eventually(t, 30*time.Second, func(ctx context.Context) error {
		starts, err := admin.ListStartOffsets(ctx, "retained")
		if err != nil {
			return err
		}
		if start, _ := starts.Lookup("retained", 0); start.Offset == 0 {
			return errors.New("no segment has been retained away")
		}
		if left, size := logFiles(t, p.DataDir, "retained-0"); left > 4 || size > 4<<20 {
			return fmt.Errorf("%d files with %d bytes of the retained log are left", left, size)
		}
		if _, size := logFiles(t, p.DataDir, "compacted-0"); size > 3<<20 {
			return fmt.Errorf("the compacted log still has %d bytes", size)
		}
		return nil
	})

	// A topic deleted while it is read, and made again.
	for range 3 {
		writer := open(t, p.Address) // a client that has not seen the topic before
		if err := writer.ProduceSync(ctx, &kgo.Record{Topic: "retained", Value: []byte("again")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		if _, err := admin.DeleteTopic(ctx, "retained"); err != nil {
			t.Fatal(err)
		}
		if _, err := admin.CreateTopic(ctx, 1, 1, segments, "retained"); err != nil {
			t.Fatal(err)
		}
	}

	// Another broker is told what is in its way.
	for _, second := range []struct{ in, listen, want string }{
		{p.DataDir, sluicetest.FreeAddress(t), "another"},
		{t.TempDir(), p.Address, "in use"},
	} {
		out := run(t, append(wine, sluicetest.Binary(t), "serve", "--data", second.in, "--listen", second.listen, "--admin", "off"))
		if !strings.Contains(out, second.want) {
			t.Errorf("a second broker on %s in %s says %q, want %q in it", second.listen, second.in, out, second.want)
		}
	}

	p.Kill()
	start()
	seen := 0
	again := open(t, p.Address, kgo.ConsumeTopics("kept"))
	for seen < records {
		fetches := again.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("%d of %d records, then %v", seen, records, err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if want := fmt.Sprintf("%d ", r.Offset); r.Offset != int64(seen) || !strings.HasPrefix(string(r.Value), want) {
				t.Fatalf("record %d at offset %d begins %.10q", seen, r.Offset, r.Value)
			}
			seen++
		})
	}
	p.Kill()
	if out := run(t, append(wine, sluicetest.Binary(t), "dump", "--verify", p.DataDir)); !strings.Contains(out, " 0 faults") {
		t.Errorf("dump --verify says\n%s", out)
	}
}

// prepareWine returns the command line that runs a program under Wine, in a Windows of its own.
func prepareWine(t *testing.T) []string {
	t.Helper()
	wine, err := exec.LookPath("wine64")
	if err != nil {
		wine, err = exec.LookPath("/usr/lib/wine/wine64") // where Debian has it
	}
	if err != nil {
		sluicetest.SkipMissing(t, "wine64 is not installed")
	}
	compiler, err := exec.LookPath("x86_64-w64-mingw32-gcc")
	if err != nil {
		sluicetest.SkipMissing(t, "x86_64-w64-mingw32-gcc is not installed")
	}
	prefix := filepath.Join(t.TempDir(), "prefix")
	t.Setenv("WINEPREFIX", prefix)
	t.Setenv("WINEDEBUG", "-all")
	run(t, []string{wine, "wineboot", "--init"})
	run(t, []string{compiler, "-shared", "-o", filepath.Join(prefix, "drive_c", "windows", "system32", "bcryptprimitives.dll"), "testdata/prng.c", "-ladvapi32"})
	t.Cleanup(func() { run(t, []string{filepath.Join(filepath.Dir(wine), "wineserver64"), "--kill", "--wait"}) })
	return []string{wine}
}

// run runs a program to its end, and returns what it printed.
func run(t *testing.T, line []string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), 2*time.Minute)
	defer cancel()
	out, err := exec.CommandContext(ctx, line[0], line[1:]...).CombinedOutput()
	if ctx.Err() != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(line, " "), err, out)
	}
	return string(out)
}

func open(t *testing.T, address string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(address), kgo.MetadataMinAge(100 * time.Millisecond), kgo.ProducerBatchCompression(kgo.NoCompression())}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

// logFiles counts the .log files of a partition, those that wait to be deleted too, and sums up their sizes.
func logFiles(t *testing.T, dataDir, partition string) (files int, sizeBytes int64) {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(dataDir, partition, "*.log*"))
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range found {
		if stat, err := os.Stat(f); err == nil {
			files++
			sizeBytes += stat.Size()
		}
	}
	return files, sizeBytes
}
