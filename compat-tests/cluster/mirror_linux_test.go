package cluster

import (
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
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

var measureMirror = flag.Bool("mirror", false, "measure a mirror beside MirrorMaker 2; needs a network namespace of its own")

const (
	mirroredPartitions = 6
	mirroredBytes      = 1024 // of a record
)

func installMirrorMaker(t *testing.T) (classpath string) {
	if !*measureMirror {
		t.Skip("a benchmark: -mirror runs it")
	}
	return sluicetest.InstallJava(t, "../frameworks/connect/pom.xml", "../frameworks/connect/out")
}

func TestInstallMirrorMaker(t *testing.T) { installMirrorMaker(t) }

// A copier begins to copy the topic t, and returns the processes that it adds to the destination's.
type copier func(t *testing.T, source, destination string) (pids []int)

func startMirror(t *testing.T, source, destination string) []int {
	if output, code := sluicetest.Run(t, nil, "mirror", "create", "m", "--from", source, "--topics", "t", "-b", destination); code != 0 {
		t.Fatal(output)
	}
	return nil
}

// mirrorMaker has a task for each partition, large batches and the system's socket buffers.
func mirrorMaker(classpath string) copier {
	return func(t *testing.T, source, destination string) []int {
		lines := []string{
			"clusters=a,b", "a.bootstrap.servers=" + source, "b.bootstrap.servers=" + destination, "a->b.enabled=true", "a->b.topics=t",
			"replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy", fmt.Sprint("tasks.max=", mirroredPartitions),
			"emit.heartbeats.enabled=false", "plugin.discovery=only_scan", "offset.storage.partitions=1", "status.storage.partitions=1", "replication.factor=1",
			"a.consumer.receive.buffer.bytes=-1", "a.consumer.max.partition.fetch.bytes=8388608", "b.producer.batch.size=524288",
		}
		for _, topic := range []string{"checkpoints.topic", "heartbeats.topic", "offset-syncs.topic", "offset.storage", "status.storage", "config.storage"} {
			lines = append(lines, topic+".replication.factor=1")
		}
		config := filepath.Join(t.TempDir(), "mm2.properties")
		if err := os.WriteFile(config, []byte(strings.Join(lines, "\n")), 0o644); err != nil {
			t.Fatal(err)
		}
		command := []string{"java", "-Xmx1g", "-cp", classpath, "org.apache.kafka.connect.mirror.MirrorMaker", config}
		return []int{sluicetest.StartProgram(t, sluicetest.Program{Name: "MirrorMaker", Command: command}).PID()}
	}
}

// TestMirrorBesideMirrorMaker copies from one node of Apache Kafka to one of Sluice, with each of the two.
func TestMirrorBesideMirrorMaker(t *testing.T) {
	classpath := installMirrorMaker(t)
	run(t, "ip", "link", "set", "lo", "up")
	both := func(t *testing.T, measure func(*testing.T, copier)) {
		t.Run("sluice", func(t *testing.T) { measure(t, startMirror) })
		t.Run("mirrormaker", func(t *testing.T) { measure(t, mirrorMaker(classpath)) })
	}
	t.Run("near", func(t *testing.T) {
		source := sluicetest.StartKafka(t, "../reference/kafka").Address
		const gigabytes = 3
		records := fillMirrored(t, source, gigabytes<<30)
		both(t, func(t *testing.T, start copier) {
			destination := sluicetest.Start(t)
			pids := append(start(t, source, destination.Address), destination.PID())
			seconds, cpu, bytes := measureCopy(t, destination.Address, records, pids)
			t.Logf("backlog: %.2f CPU s/GB, %.0f MB/s", cpu/(bytes/1e9), bytes/1e6/seconds)
			lags := measureLag(t, source, destination.Address)
			t.Logf("lag at 1,000 records/s: median %v, p99 %v", lags[len(lags)/2], lags[len(lags)*99/100])
		})
	})
	link := newLongLink(t)
	for name, sendBuffer := range map[string]string{"far": "-1", "far-default-buffer": "102400"} {
		t.Run(name, func(t *testing.T) {
			host := sluicetest.LocalHost(t, nearIP)
			source := strings.Replace(host.Broker(), nearIP, farIP, 1)
			kafka := sluicetest.NewKafkaCluster(t, "../reference/kafka", sluicetest.Layout{Hosts: []sluicetest.Host{host}, Properties: []string{
				"advertised.listeners=PLAINTEXT://" + source, "socket.send.buffer.bytes=" + sendBuffer, "offsets.topic.replication.factor=1",
			}})[0]
			link.slow.Store(false)
			link.sourcePort.Store(int32(netip.MustParseAddrPort(source).Port()))
			kafka.Launch()
			kafka.WaitReady()
			records := fillMirrored(t, source, 900<<20)
			link.slow.Store(true)
			both(t, func(t *testing.T, start copier) {
				destination := sluicetest.Start(t)
				start(t, source, destination.Address)
				seconds, _, bytes := measureCopy(t, destination.Address, records, nil)
				t.Logf("%.1f MB/s, %.0f %% of the link", bytes/1e6/seconds, 100*bytes/seconds/linkBytesPerSecond)
			})
		})
	}
}

func mirroredClient(t *testing.T, address string, options ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(options, kgo.SeedBrokers(address), kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return cl
}

func fillMirrored(t *testing.T, address string, bytes int64) (records int64) {
	cl := mirroredClient(t, address, kgo.ProducerBatchMaxBytes(128<<10))
	if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), mirroredPartitions, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	value, first := make([]byte, mirroredBytes), kgo.AbortingFirstErrPromise(cl)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value)
	for ; records < bytes/mirroredBytes; records++ {
		cl.Produce(t.Context(), &kgo.Record{Value: value}, first.Promise())
	}
	if err := first.Err(); err != nil {
		t.Fatal(err)
	}
	return records
}

// measureCopy covers the time from a third of the records to nine tenths, which leaves out the warm-up.
func measureCopy(t *testing.T, address string, records int64, pids []int) (seconds, cpu, bytes float64) {
	admin := kadm.NewClient(mirroredClient(t, address, kgo.MetadataMinAge(100*time.Millisecond)))
	reach := func(target int64) (at time.Time, cpu float64, copied int64) {
		sluicetest.Eventually(t, 10*time.Minute, func(ctx context.Context) error {
			ends, _ := admin.ListEndOffsets(ctx, "t")
			copied = 0
			ends.Each(func(o kadm.ListedOffset) { copied += max(o.Offset, 0) })
			if copied < target {
				return fmt.Errorf("%d of %d records are copied", copied, target)
			}
			return nil
		})
		for _, pid := range pids {
			cpu += sluicetest.CPUSeconds(t, pid)
		}
		return time.Now(), cpu, copied
	}
	began, cpuBefore, before := reach(records / 3)
	ended, cpuAfter, after := reach(records * 9 / 10)
	reach(records)
	return ended.Sub(began).Seconds(), cpuAfter - cpuBefore, float64((after - before) * mirroredBytes)
}

// measureLag returns, sorted, how much later than a consumer of the source one of the copy gets each record.
func measureLag(t *testing.T, source, destination string) (lags []time.Duration) {
	const warmUp, measured = 20_000, 20_000
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	var reading sync.WaitGroup
	var arrivals [2][warmUp + measured]time.Time
	run := rand.Uint32() // a later copier also gets the records of an earlier one
	for i, address := range []string{source, destination} {
		cl := mirroredClient(t, address, kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
		reading.Go(func() {
			for seen := 0; seen < measured && ctx.Err() == nil; {
				fetches := cl.PollFetches(ctx)
				now := time.Now()
				fetches.EachRecord(func(r *kgo.Record) {
					if n := binary.BigEndian.Uint32(r.Value[4:]); binary.BigEndian.Uint32(r.Value) == run && n >= warmUp {
						arrivals[i][n] = now
						seen++
					}
				})
			}
		})
	}
	producer, began := mirroredClient(t, source, kgo.ProducerLinger(0)), time.Now()
	for n := range uint32(warmUp + measured) {
		time.Sleep(time.Until(began.Add(time.Duration(n) * time.Millisecond)))
		value := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(make([]byte, 0, mirroredBytes), run), n)
		producer.Produce(ctx, &kgo.Record{Value: value[:mirroredBytes]}, nil)
	}
	reading.Wait()
	if ctx.Err() != nil {
		t.Fatal("not all records have arrived")
	}
	for n := warmUp; n < warmUp+measured; n++ {
		lags = append(lags, arrivals[1][n].Sub(arrivals[0][n]))
	}
	slices.Sort(lags)
	return lags
}

// A connection to farIP arrives at nearIP, through a link of 200 Mbit/s with a round trip of 80 ms.
const (
	nearIP, farIP      = "10.9.0.1", "10.9.0.2"
	linkBytesPerSecond = 25e6
	linkDelay          = 40 * time.Millisecond
	linkQueue          = 2 * linkDelay // the longest wait of a packet for its turn; a later one is dropped
)

type longLink struct {
	slow       atomic.Bool // otherwise it has no delay and no limit
	sourcePort atomic.Int32
}

// newLongLink reflects the packets of a TUN device. Swapping the two addresses changes no checksum.
func newLongLink(t *testing.T) *longLink {
	link, tun := new(longLink), openTUN(t, "far")
	run(t, "ip", "address", "add", nearIP+"/24", "dev", "far")
	run(t, "ip", "link", "set", "far", "up", "mtu", "9000")
	var relaying sync.WaitGroup
	t.Cleanup(relaying.Wait)
	t.Cleanup(func() { tun.Close() })
	var ways [2]linkWay // towards the source, and from it
	for i := range ways {
		ways[i].packets = make(chan delayedPacket, 1<<16)
		relaying.Go(func() {
			for p := range ways[i].packets {
				time.Sleep(time.Until(p.due))
				_, _ = tun.Write(p.bytes) // TCP repeats a lost packet
			}
		})
	}
	relaying.Go(func() {
		defer close(ways[0].packets)
		defer close(ways[1].packets)
		for buffer := make([]byte, 9000); ; {
			size, err := tun.Read(buffer)
			if err != nil {
				return
			}
			if size < 24 || buffer[0] != 0x45 { // IPv4 without options
				continue
			}
			way := &ways[0]
			if int32(binary.BigEndian.Uint16(buffer[20:])) == link.sourcePort.Load() {
				way = &ways[1]
			}
			way.send(slices.Concat(buffer[:12], buffer[16:20], buffer[12:16], buffer[20:size]), link.slow.Load())
		}
	})
	return link
}

type delayedPacket struct {
	bytes []byte
	due   time.Time
}

// linkWay is one direction of the link.
type linkWay struct {
	packets chan delayedPacket
	free    time.Time // when it will have sent what it has accepted
}

func (w *linkWay) send(bytes []byte, slow bool) {
	now := time.Now()
	if w.free.Before(now) {
		w.free = now
	}
	switch {
	case !slow:
		w.packets <- delayedPacket{bytes, now}
	case w.free.Sub(now) <= linkQueue:
		w.free = w.free.Add(time.Duration(float64(len(bytes)) / linkBytesPerSecond * float64(time.Second)))
		w.packets <- delayedPacket{bytes, w.free.Add(linkDelay)}
	}
}
