package tiered

import (
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"sluice/compat-tests/sluicetest"
	"sluice/protocol/record"
)

var (
	historyMiB = flag.Int64("history", 1024, "the `MiB` of history that the benchmarks read")
	segments   = flag.Int64("segments", 100_000, "the larger number of segments in BenchmarkManySegments")
)

const historySegmentBytes = 64 * mebibyte

// offloadHistory fills the topic "history". It returns a number of records that are all remote.
func (s *session) offloadHistory() int {
	if *historyMiB < 256 {
		s.Fatal("-history must be at least 256, or the broker's cache serves repeated reads")
	}
	remote := *historyMiB * mebibyte / valueBytes
	s.create("history", 1, historySegmentBytes)
	s.fill("history", 0, remote+historySegmentBytes/valueBytes)
	s.awaitOffset("history", 0, earliestLocal, remote)
	return int(remote)
}

// readHistory returns how long one consumer takes for n records.
func (s *session) readHistory(n int) time.Duration {
	start := time.Now()
	s.read("history", n, func(*kgo.Record) {}, kgo.FetchMaxPartitionBytes(8*mebibyte))
	return time.Since(start)
}

// fetchHistory fetches n records and drops them undecoded, as download does with its bytes.
func (s *session) fetchHistory(n int) {
	conn, err := net.Dial("tcp", s.Bootstrap())
	must(s, err)
	defer conn.Close()
	must(s, conn.SetDeadline(time.Now().Add(patience)))
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.PartitionMaxBytes = 8 * mebibyte
	request := kmsg.NewPtrFetchRequest()
	request.Version = 11 // the last with fixed headers
	var frame []byte
	for partition.FetchOffset < int64(n) {
		request.Topics = []kmsg.FetchRequestTopic{{Topic: "history", Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
		_, err := conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, request, 0))
		must(s, err)
		var header struct{ Length, CorrelationID int32 }
		must(s, binary.Read(conn, binary.BigEndian, &header))
		frame = slices.Grow(frame[:0], int(header.Length))[:header.Length-4]
		_, err = io.ReadFull(conn, frame)
		must(s, err)
		response := kmsg.FetchResponse{Version: request.Version}
		must(s, response.ReadFrom(frame))
		fetched := response.Topics[0].Partitions[0]
		must(s, kerr.ErrorForCode(fetched.ErrorCode))
		for rest := fetched.RecordBatches; len(rest) > 0; {
			var batch record.Batch
			batch, rest, err = record.Split(rest)
			must(s, err)
			partition.FetchOffset = batch.NextOffset()
		}
	}
}

// cliPartBytes is the size of the AWS CLI's requests.
const cliPartBytes = 8 * mebibyte

// download reads all segments as the AWS CLI does, in ten parallel parts, and returns their bytes.
func download(b *testing.B, location string) int64 {
	store := sluicetest.OpenStore(b, location)
	var parts errgroup.Group
	parts.SetLimit(10)
	var bytes int64
	for o, err := range store.List(b.Context(), "history-") {
		must(b, err)
		for position := int64(0); position < o.Bytes && strings.HasSuffix(o.Key, ".log"); position += cliPartBytes {
			bytes += min(cliPartBytes, o.Bytes-position)
			parts.Go(func() error {
				r, err := store.Get(b.Context(), o.Key, position, cliPartBytes)
				if err != nil {
					return err
				}
				_, err = io.Copy(io.Discard, r)
				return errors.Join(err, r.Close())
			})
		}
	}
	must(b, parts.Wait())
	return bytes
}

// BenchmarkReadHistory compares a consumer with a plain download from each kind of distant store.
// The processes share the cores, so their CPU times say whether those or the delay set the rate.
// The harness is the proxy together with the downloader or the consumer.
func BenchmarkReadHistory(b *testing.B) {
	s3 := sluicetest.StartS3(b)
	store := startDistantStore(b, s3)
	s := startSluice(b, store.location)
	n := s.offloadHistory()
	pids := map[string]int{"store": s3.PID(), "broker": s.PID(), "harness": os.Getpid()}
	measure := func(name string, read func() (bytes int64)) float64 {
		read() // warms the store's caches and the connections up
		before := map[string]float64{}
		for process, pid := range pids {
			before[process] = sluicetest.CPUSeconds(b, pid)
		}
		start := time.Now()
		megabytes := float64(read()) / 1e6
		rate := megabytes / time.Since(start).Seconds()
		for process, pid := range pids {
			b.ReportMetric(1000*(sluicetest.CPUSeconds(b, pid)-before[process])/megabytes, name+"-"+process+"-CPU-s/GB")
		}
		b.ReportMetric(rate, name+"-MB/s")
		return rate
	}
	for _, name := range []string{"modelled", "seaweedfs"} {
		store.modelled.Store(name == "modelled")
		plain := measure(name+"-download", func() int64 { return download(b, store.location) })
		percent := func(client string, read func()) {
			rate := measure(name+"-"+client, func() int64 {
				read()
				return int64(n) * valueBytes
			})
			b.ReportMetric(100*rate/plain, name+"-"+client+"-%-of-download")
		}
		percent("fetches", func() { s.fetchHistory(n) })
		percent("consumer", func() { s.readHistory(n) })
	}
}

// BenchmarkReadCPU measures the broker's CPU time for history in a directory. The first pass warms the
// JVM up, and the history is larger than Sluice's cache.
func BenchmarkReadCPU(b *testing.B) {
	run := func(s *session, name string) {
		n := s.offloadHistory()
		s.readHistory(n)
		before := sluicetest.CPUSeconds(b, s.PID())
		elapsed, gigabytes := s.readHistory(n), float64(n)*valueBytes/1e9
		b.ReportMetric((sluicetest.CPUSeconds(b, s.PID())-before)/gigabytes, name+"-CPU-s/GB")
		b.ReportMetric(1000*gigabytes/elapsed.Seconds(), name+"-MB/s")
		s.Kill()
	}
	run(startSluice(b, "file://"+b.TempDir()), "sluice")
	run(startKafka(b), "kafka")
}

// BenchmarkManySegments measures the time from the start to the first remote record of every
// partition, and the memory then, with a tenth of the segments and with all.
func BenchmarkManySegments(b *testing.B) {
	const partitions, wave = 100, 20 // a wave limits the local segments of each partition
	s := startSluice(b, "file://"+b.TempDir())
	s.create("many", partitions, 1100)
	var end int64
	measure := func(name string, total int64) {
		for end*partitions < total {
			records := make([]*kgo.Record, partitions)
			for range wave {
				for p := range records {
					records[p] = &kgo.Record{Topic: "many", Partition: int32(p), Value: make([]byte, 1000)} // fills a segment
				}
				must(b, s.cl.ProduceSync(b.Context(), records...).FirstErr())
			}
			end += wave
			for p := range int32(partitions) {
				s.awaitOffset("many", p, earliestLocal, end-1)
			}
		}
		s.Stop()
		start := time.Now()
		s.Launch()
		s.WaitReady()
		restarted := connect(b, s.server)
		for p := range int32(partitions) {
			if first := restarted.listOffset("many", p, 0); first.Offset != 0 {
				b.Fatalf("partition %d starts at %d", p, first.Offset)
			}
		}
		b.ReportMetric(time.Since(start).Seconds(), name+"-start-s")
		b.ReportMetric(float64(s.server.(*sluicetest.Process).ResidentBytes())/mebibyte, name+"-MiB")
	}
	measure("tenth", *segments/10)
	measure("all", *segments)
}

// BenchmarkUpload measures the broker's CPU time for one more segment of a partition that has 1,000 in
// a directory, and then 10,000. It includes the segment's write, a periodic review, any offload,
// and the polls that wait for them.
func BenchmarkUpload(b *testing.B) {
	for _, local := range []struct {
		name           string
		retentionBytes int
		done           int64 // the special timestamp whose offset shows that a segment's work has ended
	}{{"offloaded", 1, earliestLocal}, {"kept", -2, pendingUpload}} {
		b.Run(local.name, func(b *testing.B) {
			const samples, wave = 100, 500
			s := startSluice(b, "file://"+b.TempDir())
			// A limit on the size makes each review add up the segments.
			settings := fmt.Sprint("remote.storage.enable=true retention.ms=86400000 retention.bytes=1000000000 internal.segment.bytes=1100 ",
				"local.retention.bytes=", local.retentionBytes)
			_, err := s.adm.CreateTopic(b.Context(), 1, 1, configs(settings), "long")
			must(b, err)
			var end int64
			add := func(segments int64) {
				for range segments {
					must(b, s.cl.ProduceSync(b.Context(), &kgo.Record{Topic: "long", Value: make([]byte, 1000)}).FirstErr()) // fills a segment
				}
				end += segments
				s.awaitOffset("long", 0, local.done, end-1)
			}
			for _, size := range []int64{1000, 10_000} {
				for end < size {
					add(min(wave, size-end))
				}
				before := sluicetest.CPUSeconds(b, s.PID())
				for range samples {
					add(1)
				}
				b.ReportMetric(1000*(sluicetest.CPUSeconds(b, s.PID())-before)/samples, fmt.Sprint("CPU-ms/upload-at-", size))
			}
		})
	}
}
