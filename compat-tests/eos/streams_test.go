package eos

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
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
	streamsInput, streamsOutput = "numbers", "counted"
	streamsPartitions           = 4
	backlog                     = 2000 // how far the input may be ahead of the output
)

// TestStreams_ExactlyOnce runs two instances of a Kafka Streams application with exactly_once_v2 while the broker, an instance or both are killed at
// random moments. Every number of the input is in the output once, and the counter of each bucket has counted each of its records once.
func TestStreams_ExactlyOnce(t *testing.T) {
	classpath := sluicetest.InstallJava(t, "java/pom.xml", "java/out/4.4.0", "java/CopyAndCount.java")
	killAndCheck(t, sluicetest.Java(classpath, "CopyAndCount"), 2)
}

// TestStreams_ExactlyOnceInAStreamsGroup does the same with group.protocol=streams (KIP-1071).
func TestStreams_ExactlyOnceInAStreamsGroup(t *testing.T) {
	classpath := sluicetest.InstallJava(t, "java/pom.xml", "java/out/4.4.0", "java/CopyAndCount.java")
	killAndCheck(t, sluicetest.Java(classpath, "CopyAndCount", "streams"), 2)
}

// TestFlink_ExactlyOnce does the same to a Flink job with a Kafka source, keyed state and a Kafka sink with exactly-once, which goes on from its last
// checkpoint.
func TestFlink_ExactlyOnce(t *testing.T) {
	classpath := sluicetest.InstallJava(t, "java/pom-flink.xml", "java/out/flink", "java/FlinkCopyAndCount.java")
	opens := []string{"--add-opens=java.base/java.util=ALL-UNNAMED", "--add-opens=java.base/java.lang=ALL-UNNAMED"}
	killAndCheck(t, sluicetest.JavaWith(opens, classpath, "FlinkCopyAndCount"), 1)
}

// killAndCheck runs so many instances of an application that copies and counts, and kills.
func killAndCheck(t *testing.T, application []string, count int) {
	random := newRandom(t)
	broker := startBroker(t)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	adm := kadm.NewClient(open(t, broker.Bootstrap()))
	if _, err := adm.CreateTopics(ctx, streamsPartitions, 1, nil, streamsInput, streamsOutput); err != nil {
		t.Fatal(err)
	}
	var instances []*sluicetest.Program
	for i := range count {
		instances = append(instances, sluicetest.StartProgram(t, sluicetest.Program{
			Name: fmt.Sprintf("instance %d", i), Command: application,
			Env: []string{
				"BOOTSTRAP=" + broker.Bootstrap(), "APPLICATION=copy-and-count", "STATE=" + filepath.Join(t.TempDir(), "state"), "INPUT=" + streamsInput,
				"OUTPUT=" + streamsOutput, "GUARANTEE=" + *guarantee,
			},
		}))
	}

	var copied, written atomic.Int64
	var work sync.WaitGroup
	writing, stopWriting := context.WithCancel(ctx)
	defer stopWriting()
	wrote := make(chan struct{})
	work.Go(func() { defer close(wrote); writeNumbers(writing, t, broker.Bootstrap(), &written, &copied) })
	watching, stopWatching := context.WithCancel(ctx)
	work.Go(func() { watch(watching, t, broker.Bootstrap(), &copied) })

	start, kills := time.Now(), map[string]int{}
	for round := range *rounds {
		target := copied.Load() + 100 + random.Int64N(3000)
		sluicetest.Until(t, 3*time.Minute, fmt.Sprintf("progress in round %d: %d of %d copied", round, copied.Load(), target), func() bool { return copied.Load() >= target })
		what := []string{"broker", "instance", "both"}[random.IntN(3)]
		kills[what]++
		victim := instances[random.IntN(len(instances))]
		if what != "broker" {
			victim.Kill()
		}
		if what != "instance" {
			broker.Kill()
			broker.Launch()
			broker.WaitReady()
		}
		if what != "broker" {
			victim.Launch()
		}
		for _, instance := range instances {
			if !instance.Running() {
				t.Fatalf("after round %d %s has ended by itself", round, instance.Name)
			}
		}
		t.Logf("round %d at %v: killed %s, %d copied", round, time.Since(start).Round(time.Second), what, copied.Load())
	}
	sluicetest.Until(t, 3*time.Minute, "progress after the last round", func() bool { return copied.Load() >= written.Load()-backlog/2 })
	stopWriting()
	<-wrote
	sluicetest.Until(t, 3*time.Minute, "the rest", func() bool { return copied.Load() >= written.Load() })
	for _, instance := range instances {
		instance.Terminate(time.Minute)
	}
	stopWatching()
	work.Wait()
	checkCounted(t, broker.Bootstrap(), written.Load())
	t.Logf("%d rounds (%v), %d records each exactly once, %v", *rounds, kills, written.Load(), time.Since(start).Round(time.Second))
}

// writeNumbers produces 0, 1, 2 … idempotently, as fast as they are copied, until the context ends; written is how many are acknowledged then.
func writeNumbers(ctx context.Context, t *testing.T, address string, written, copied *atomic.Int64) {
	cl := open(t, address)
	for number := int64(0); ctx.Err() == nil; {
		if number-copied.Load() > backlog {
			select {
			case <-ctx.Done():
			case <-time.After(10 * time.Millisecond):
			}
			continue
		}
		var some []*kgo.Record
		for range 20 {
			text := strconv.FormatInt(number, 10)
			some = append(some, &kgo.Record{Topic: streamsInput, Key: []byte(text), Value: []byte(text)})
			number++
		}
		if err := cl.ProduceSync(context.WithoutCancel(ctx), some...).FirstErr(); err != nil {
			t.Errorf("write numbers up to %d: %v", number, err)
			return
		}
		written.Store(number)
	}
}

// watch counts the committed records of the output as they come.
func watch(ctx context.Context, t *testing.T, address string, copied *atomic.Int64) {
	cl := open(t, address, kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeTopics(streamsOutput), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	for ctx.Err() == nil {
		copied.Add(int64(cl.PollFetches(ctx).NumRecords()))
	}
}

// checkCounted reads the output from its beginning.
func checkCounted(t *testing.T, address string, written int64) {
	t.Helper()
	times, counts := map[int64]int{}, map[string]int64{}
	for partition := range int32(streamsPartitions) {
		for _, r := range readCommitted(t, address, streamsOutput, partition) {
			text, countText, _ := strings.Cut(string(r.Value), " ")
			number, err := strconv.ParseInt(text, 10, 64)
			count, err2 := strconv.ParseInt(countText, 10, 64)
			if err := errors.Join(err, err2); err != nil {
				t.Fatal(err)
			}
			times[number]++
			bucket := string(r.Key)
			if count != counts[bucket]+1 {
				t.Errorf("%s-%d, offset %d: %s counted %d after %d", streamsOutput, partition, r.Offset, bucket, count, counts[bucket])
			}
			counts[bucket] = count
		}
	}
	for number := range written {
		if n := times[number]; n != 1 {
			t.Errorf("number %d is %d times in the output", number, n)
		}
	}
	if int64(len(times)) != written {
		t.Errorf("%d different numbers in the output, %d were written", len(times), written)
	}
}

// readCommitted reads a partition up to its end, which open transactions must not keep from being reached for longer than they may be open.
func readCommitted(t *testing.T, address, topic string, partition int32) (records []*kgo.Record) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cl := open(t, address, kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().AtStart()}}))
	defer cl.Close()
	ends, err := kadm.NewClient(cl).ListEndOffsets(ctx, topic)
	if err != nil {
		t.Fatal(err)
	}
	end, _ := ends.Lookup(topic, partition)
	for next := int64(0); next < end.Offset; {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err0(); err != nil {
			t.Fatalf("%s-%d hangs at %d of %d: %v", topic, partition, next, end.Offset, err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			next = max(next, r.Offset+1)
			if !r.Attrs.IsControl() {
				records = append(records, r)
			}
		})
	}
	return records
}
