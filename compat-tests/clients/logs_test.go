package clients

import (
	"context"
	"errors"
	"flag"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"sluice/compat-tests/sluicetest"
)

var (
	logSeeds     = flag.Uint64("logs.seeds", 3, "the number of logs in TestRandomLogs")
	firstLogSeed = flag.Uint64("logs.first", 0, "the seed of the first of them")
	allVersions  = flag.Bool("logs.all-versions", false, "every version of Java's client reads them")
	logWriter    = flag.String("logs.writer", "", "the binary of an earlier release, which then writes and compacts them")
)

// A logBroker has a copy of each log. Its clients connect through a relay, which watches their fetches.
type logBroker struct {
	*sluicetest.Process
	t     *testing.T
	name  string
	relay *relay
	spins *spinWatch
}

func startLogBroker(t *testing.T, name, binary string, args ...string) *logBroker {
	// The cleaner runs only when the test advances the clock, so no log changes while it is read.
	args = append(args, "--set", "log.cleaner.backoff.ms=3600000", "--set", "log.cleaner.dedupe.buffer.size=10485760")
	b := &logBroker{Process: sluicetest.New(t, args...), t: t, name: name, spins: newSpinWatch(t)}
	b.relay = newRelay(t, b.Address)
	b.relay.observe = b.spins.observe
	b.relay.listen()
	advertise(t, b.Process, b.relay.address)
	b.Binary = binary
	b.Launch()
	b.WaitReady()
	return b
}

// run repeats a command of sluice until it succeeds, and returns its output.
func (b *logBroker) run(args ...string) (output string) {
	b.t.Helper()
	sluicetest.Eventually(b.t, patience, func(context.Context) error {
		var code int
		output, code = sluicetest.Run(b.t, []string{"SLUICE_BOOTSTRAP=" + b.Address, "SLUICE_ADMIN=" + b.Admin}, args...)
		if code != 0 {
			return errors.New(output)
		}
		return nil
	})
	return output
}

// compact rolls every log and compacts it. It removes the tombstones and markers that the call before
// has found.
func (b *logBroker) compact() { b.run("clock", "advance", "1m") }

// writeLogs takes the logs through several compactions, and leaves some with a tail that is not compacted.
func writeLogs(t *testing.T, b *logBroker) (logs []*randomLog) {
	conn := sluicetest.Dial(t, b.Address)
	for seed := range *logSeeds {
		l := newRandomLog(t, conn, *firstLogSeed+seed)
		b.run("topic", "create", l.topic, "--partitions", "1", "--set", "cleanup.policy=compact,delete", "--set", "retention.ms=-1",
			"--set", "delete.retention.ms=30000", "--set", "min.cleanable.dirty.ratio=0", "--set", "sluice.backup.enable=true")
		l.startWriters()
		logs = append(logs, l)
	}
	for range 5 {
		for _, l := range logs {
			l.writeRound()
		}
		b.compact()
	}
	for _, l := range logs {
		l.endTransactions()
	}
	b.compact()
	for _, l := range logs {
		for range l.random.IntN(3) {
			l.writeRound()
		}
		l.endTransactions()
		if l.purged {
			l.purge()
		}
	}
	return logs
}

// offload moves the closed segments of a log to tiered storage.
func (b *logBroker) offload(l *randomLog) {
	b.run("config", "set", "topic", l.topic, "cleanup.policy=delete", "remote.storage.enable=true", "local.retention.ms=1", "sluice.remote.upload.max.age.ms=1000")
	conn := sluicetest.Dial(b.t, b.Address)
	sluicetest.Until(b.t, patience, "the offload of "+l.topic, func() bool {
		return listOffset(conn, l.topic, earliestLocal) > listOffset(conn, l.topic, earliest)
	})
}

// has reports whether the broker has all offsets of the logs.
func (b *logBroker) has(logs []*randomLog) bool {
	conn := sluicetest.Dial(b.t, b.Address)
	return !slices.ContainsFunc(logs, func(l *randomLog) bool { return listOffset(conn, l.topic, latest) < l.end })
}

// storeLogs returns the logs on the broker that has written them, on its mirror, and on a restore of its backup.
func storeLogs(t *testing.T) (stored []*storedLog) {
	bucket := "file://" + filepath.Join(t.TempDir(), "bucket")
	source := startLogBroker(t, "source", *logWriter, "--tiered-storage", bucket, "--set", "sluice.tiered.state.interval.ms=1000",
		"--set", "remote.log.manager.task.interval.ms=100", "--set", "log.retention.check.interval.ms=100", "--set", "log.initial.task.delay.ms=0")
	logs := writeLogs(t, source)
	for _, l := range logs {
		if l.offloaded {
			source.offload(l)
		}
	}
	if *logWriter != "" {
		source.Binary = ""
		source.Restart()
	}

	mirror := startLogBroker(t, "mirror", "")
	mirror.run("mirror", "create", "copy", "--from", source.Address, "--topics", "seed-.*")
	sluicetest.Until(t, patience, "the mirror's copies", func() bool { return mirror.has(logs) })

	var restored *logBroker
	sluicetest.Until(t, patience, "a complete backup", func() bool {
		source.run("restore", "--dry-run", "--from", bucket)
		restored = startLogBroker(t, "restore", "", "--drill", bucket)
		complete := restored.has(logs)
		if !complete {
			restored.Stop()
		}
		return complete
	})

	for _, b := range []*logBroker{source, mirror, restored} {
		for _, l := range logs {
			stored = append(stored, readStored(t, b, l))
		}
	}
	return stored
}

// checkShapes fails if the logs lack a shape on which a library has failed, so that no change of the
// generator loses it unnoticed.
func checkShapes(t *testing.T, stored []*storedLog) {
	matches := func(pattern string) func(*storedLog) bool {
		return func(s *storedLog) bool { return regexp.MustCompile(pattern).MatchString(s.layout()) }
	}
	shapes := map[string]func(*storedLog) bool{
		"empty batches between records": matches(`rEE+r`),
		"empty batches at the end":      matches(`EE$`),
		"nested aborted transactions":   (*storedLog).hasNestedAborts,
	}
	if *logWriter != "" {
		shapes["an empty marker"] = matches(`M`)
	}
	for name, has := range shapes {
		if !slices.ContainsFunc(stored, has) {
			t.Errorf("no log has %s", name)
		}
	}
}

// TestRandomLogs checks that each library reads seeded logs exactly, and neither crashes nor spins.
func TestRandomLogs(t *testing.T) {
	readers := slices.DeleteFunc(slices.Clone(logReaders), func(r logReader) bool {
		return r.long && !*allVersions || len(asked()) > 0 && !slices.Contains(asked(), r.name)
	})
	if len(readers) == 0 {
		t.Skip("SKIPPED: SMOKE_ONLY names no reader of these logs")
	}
	stored := storeLogs(t)
	for _, s := range stored {
		t.Logf("%v: %s", s, s.layout())
	}
	if *firstLogSeed == 0 {
		checkShapes(t, stored)
	}
	// They mostly wait, so they need not be limited to the number of cores as by t.Parallel.
	together(readers, func(r logReader) {
		t.Run(r.name, func(t *testing.T) { r.readAll(t, stored) })
	})
}
