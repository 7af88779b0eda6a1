package eos

import (
	"bufio"
	"context"
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/compat-tests/sluicetest"
)

const (
	kafkaScript    = "../reference/kafka"
	compactedTopic = "keys"
	mirrorPatience = 4 * time.Minute
)

// TestMirror_SwitchOver mirrors Apache Kafka under load, switches over, and lets the same clients continue: a
// stateful Streams application with exactly_once_v2, and a group each of Java, librdkafka and franz-go. None
// may lose or repeat a record. Kafka then opens the destination's data directory.
func TestMirror_SwitchOver(t *testing.T) {
	streams := sluicetest.Java(sluicetest.InstallJava(t, "java/pom.xml", "java/out/4.4.0", "java/CopyAndCount.java"), "CopyAndCount")
	java := sluicetest.Java(sluicetest.InstallJava(t, "../cluster/java/pom.xml", "../cluster/java/out/4.4.0", "../cluster/java/Reader.java"), "Reader")
	python := []string{sluicetest.InstallPython(t, "../cluster/python/out", "confluent-kafka==2.17.0"), "../cluster/python/reader.py"}
	small := []string{"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3", "log.cleaner.dedupe.buffer.size=4000000"}
	for _, release := range []string{"4.4.0", "3.9.1"} {
		t.Run(release, func(t *testing.T) {
			successor := sluicetest.NewKafka(t, kafkaScript, small...)
			destination := sluicetest.New(t)
			destination.Address, destination.Args = successor.Address, []string{"--config", successor.Config, "--admin", destination.Admin}
			destination.Launch()
			destination.WaitReady()

			s := &switchOver{t: t, streams: streams, state: filepath.Join(t.TempDir(), "state"), groups: []*tally{
				{name: "java", topic: streamsInput, command: java}, {name: "librdkafka", topic: streamsOutput, command: python}, {name: "franz-go", topic: streamsOutput},
			}}
			t.Run("source", func(t *testing.T) {
				t.Setenv("KAFKA_REF_VERSION", release)
				s.t = t
				s.copyFrom(sluicetest.StartKafka(t, kafkaScript, append(small, "log.cleaner.backoff.ms=500")...), destination)
			})
			if t.Failed() {
				return
			}
			s.t = t
			stop := s.work(destination.Address)
			s.awaitProgress()
			stop(true)
			s.check(destination.Address)

			// Each client reads past the batches that stand for the source's holes, to the last record.
			last := fmt.Sprint(" ", s.written.Load()-1)
			for _, g := range s.groups {
				fresh := &tally{name: g.name + "-keys", topic: compactedTopic, command: g.command}
				stop := fresh.start(t, destination.Address)
				sluicetest.Until(t, mirrorPatience, fresh.name, func() bool { return fresh.hasRead(last) })
				stop()
			}

			// Compaction goes on here, so the two readings of that topic may differ.
			before := describeAll(t, destination.Address)
			destination.Stop()
			successor.Launch()
			successor.WaitReady()
			after := describeAll(t, successor.Address)
			for _, all := range []map[string]string{before, after} {
				maps.DeleteFunc(all, func(place, _ string) bool { return strings.HasPrefix(place, compactedTopic) })
			}
			if !maps.Equal(before, after) {
				t.Errorf("Kafka reads %d records from the data directory, or other ones than Sluice's %d", len(after), len(before))
			}
		})
	}
}

// switchOver is the clients, which outlive the source.
type switchOver struct {
	t        *testing.T
	streams  []string
	state    string
	groups   []*tally
	instance *sluicetest.Program
	written  atomic.Int64
}

func (s *switchOver) copyFrom(source *sluicetest.Kafka, destination *sluicetest.Process) {
	t := s.t
	sluice := func(args ...string) {
		output, code := sluicetest.Run(t, nil, append(args, "-b", destination.Address)...)
		t.Log(output)
		if code != 0 {
			t.Fatalf("sluice %v: exit code %d", args, code)
		}
	}
	admin := kadm.NewClient(open(t, source.Address))
	if _, err := admin.CreateTopics(t.Context(), streamsPartitions, 1, nil, streamsInput, streamsOutput); err != nil {
		t.Fatal(err)
	}
	configs := map[string]*string{"cleanup.policy": new("compact"), "segment.ms": new("500"), "min.cleanable.dirty.ratio": new("0.01")}
	if _, err := admin.CreateTopic(t.Context(), 1, 1, configs, compactedTopic); err != nil {
		t.Fatal(err)
	}
	stop := s.work(source.Address)
	s.awaitProgress()
	s.instance.Kill() // so that the output has aborted transactions
	s.instance.Launch()
	sluicetest.Until(t, mirrorPatience, "compaction", func() bool { return readCommitted(t, source.Address, compactedTopic, 0)[0].Offset > 0 })

	sluice("mirror", "create", "old", "--from", source.Address, "--topics", ".*")
	s.awaitProgress()
	destination.Kill()
	destination.Launch()
	destination.WaitReady()
	s.awaitProgress()
	stop(false)
	sluice("mirror", "stop", "old", "--max-wait", "50s")

	theirs, ours := describeAll(t, source.Address), describeAll(t, destination.Address)
	for place, record := range theirs {
		if compacted := ours[place] == "" && strings.HasPrefix(place, compactedTopic); ours[place] != record && !compacted {
			t.Fatalf("%s: the source has %s, and the copy %q", place, record, ours[place])
		}
	}
}

// work starts all clients. stop ends the producers first, and with drain lets the others read everything.
func (s *switchOver) work(address string) (stop func(drain bool)) {
	t := s.t
	s.instance = sluicetest.StartProgram(t, sluicetest.Program{Name: "Kafka Streams", Command: s.streams, Env: []string{
		"BOOTSTRAP=" + address, "APPLICATION=copy-and-count", "STATE=" + s.state, "INPUT=" + streamsInput, "OUTPUT=" + streamsOutput, "GUARANTEE=exactly_once_v2",
	}})
	var stops []func()
	for _, g := range s.groups {
		stops = append(stops, g.start(t, address))
	}
	ctx, cancel := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	t.Cleanup(writing.Wait)
	t.Cleanup(cancel)
	writing.Go(func() {
		producer := open(t, address, kgo.UnknownTopicRetries(-1))
		for pace := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-pace {
			var records []*kgo.Record
			first := s.written.Load()
			for n := first; n < first+5; n++ {
				text := fmt.Append(nil, n)
				records = append(records, &kgo.Record{Topic: streamsInput, Key: text, Value: text}, &kgo.Record{Topic: compactedTopic, Key: fmt.Append(nil, n%17), Value: text})
			}
			if err := producer.ProduceSync(context.WithoutCancel(ctx), records...).FirstErr(); err != nil {
				t.Error(err)
				return
			}
			s.written.Add(5)
		}
	})
	return func(drain bool) {
		cancel()
		writing.Wait()
		if drain {
			s.awaitRead(s.written.Load())
		}
		s.instance.Terminate(time.Minute)
		for _, stop := range stops {
			stop()
		}
	}
}

func (s *switchOver) awaitProgress() { s.awaitRead(s.written.Load() + 200) }

func (s *switchOver) awaitRead(count int64) {
	for _, g := range s.groups {
		sluicetest.Until(s.t, mirrorPatience, fmt.Sprintf("%s to read %d records", g.name, count), func() bool { return int64(g.count()) >= count })
	}
}

func (s *switchOver) check(address string) {
	checkCounted(s.t, address, s.written.Load())
	for _, g := range s.groups {
		slices.Sort(g.read)
		if distinct := len(slices.Compact(slices.Clone(g.read))); distinct != len(g.read) || int64(distinct) != s.written.Load() {
			s.t.Errorf("%s has read %d records, %d distinct, of %d", g.name, len(g.read), distinct, s.written.Load())
		}
	}
	s.t.Logf("%d records, each read once by every client", s.written.Load())
}

// tally is a group of one consumer that commits what it has read. Without a command it uses franz-go.
type tally struct {
	name, topic string
	command     []string

	mu   sync.Mutex
	read []string
}

func (g *tally) note(record string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.read = append(g.read, record)
}

func (g *tally) count() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.read)
}

func (g *tally) hasRead(suffix string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.ContainsFunc(g.read, func(record string) bool { return strings.HasSuffix(record, suffix) })
}

// start returns a function that ends the consumer in good order.
func (g *tally) start(t *testing.T, address string) (stop func()) {
	var running sync.WaitGroup
	if g.command == nil {
		ctx, cancel := context.WithCancel(t.Context())
		cl := open(t, address, kgo.ConsumerGroup(g.name), kgo.ConsumeTopics(g.topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.DisableAutoCommit())
		running.Go(func() {
			for ctx.Err() == nil {
				cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) { g.note(fmt.Sprintf("%d %d %s", r.Partition, r.Offset, r.Value)) })
				_ = cl.CommitUncommittedOffsets(t.Context()) // a failed last commit shows as repeated records
			}
			cl.Close()
		})
		return func() { cancel(); running.Wait() }
	}
	cmd := exec.CommandContext(t.Context(), g.command[0], slices.Concat(g.command[1:], []string{address, g.topic, g.name})...)
	input, _ := cmd.StdinPipe()
	output, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	running.Go(func() {
		for lines := bufio.NewScanner(output); lines.Scan(); {
			if record, found := strings.CutPrefix(lines.Text(), "read "); found {
				g.note(record)
			}
		}
		_ = cmd.Wait()
	})
	return func() { input.Close(); running.Wait() }
}

// describeAll returns the committed records of the test's topics by place.
func describeAll(t *testing.T, address string) map[string]string {
	all := map[string]string{}
	for topic, partitions := range map[string]int32{streamsInput: streamsPartitions, streamsOutput: streamsPartitions, compactedTopic: 1} {
		for partition := range partitions {
			for _, r := range readCommitted(t, address, topic, partition) {
				all[fmt.Sprint(topic, "-", partition, "@", r.Offset)] = fmt.Sprintf("%s:%s at %d by %d", r.Key, r.Value, r.Timestamp.UnixMilli(), r.ProducerID)
			}
		}
	}
	return all
}
