package api_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/testhook/fault"
	"sluice/protocol/compress"
	"sluice/protocol/uuid"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// onSegmentWrite returns a disk that calls f before each write to a segment.
func onSegmentWrite(f func() error) vfs.FS {
	return errorfs.Wrap(vfs.NewMem(), func(op errorfs.Op, path string, _ int) error {
		if op == errorfs.OpWrite && strings.HasSuffix(path, ".log") {
			return f()
		}
		return nil
	})
}

// pipeline sends the requests at once and returns their responses.
func (c *client) pipeline(requests ...kmsg.Request) (responses []kmsg.Response) {
	c.sendAll(requests...)
	for _, q := range requests {
		responses = append(responses, await[kmsg.Response](c, q))
	}
	return responses
}

func (w *partitionsWorld) values(topic string) []string {
	fetched := ask[*kmsg.FetchResponse](w.dial(), fetchRequest(12, topic, uuid.UUID{}, 0))
	return valuesOf(w.t, fetched.Topics[0].Partitions[0].RecordBatches, 0)
}

// mixedRequests returns requests for three partitions: mostly plain Produces, and some of each kind
// that cannot share a write. The last one fetches all records.
func mixedRequests(t *testing.T, seed uint64) (requests []kmsg.Request) {
	random := rand.New(rand.NewPCG(seed, 0))
	fetch := fetchRequest(12, "t", uuid.UUID{}, 0, 0, 0)
	var sequences [3]int32
	for i := range 80 {
		batches := make([][]byte, len(sequences))
		for p := range batches {
			value := fmt.Sprint(i)
			switch random.IntN(40) {
			case 0:
				batches[p] = newBatch(t, value)
			case 1:
				batches[p] = buildBatch(t, sequenced(7, 0, max(sequences[p]-2, 0)), value, value)
			case 2:
				batches[p] = buildBatch(t, sequenced(8, 0, random.Int32N(4)), value)
			case 3:
				batches[p] = newBatch(t, value)
				batches[p][len(batches[p])-2]++ // breaks the checksum
			case 4, 5, 6: // the request omits the partition
			default:
				batches[p] = buildBatch(t, sequenced(7, 0, sequences[p]), value, value)
				sequences[p] += 2
			}
		}
		q := produceRequest(9, -1, "t", batches...)
		switch random.IntN(20) {
		case 0:
			q.Acks = 1
		case 1:
			q.TransactionID = new("not gathered")
		case 2:
			requests = append(requests, fetch)
		}
		requests = append(requests, q)
	}
	return append(requests, fetch)
}

// Pipelining changes no response, including those that fetch the logs, and saves writes.
func TestGathering_EqualsServingOneByOne(t *testing.T) {
	configs := [][]string{nil, nil, {"compression.type", "lz4"}, {"flush.messages", "1"}, {"flush.messages", "5"}, {"message.timestamp.type", "LogAppendTime"}}
	var single, shared atomic.Int64
	for seed := range 60 {
		serve := func(pipelined int, writes *atomic.Int64) (responses []kmsg.Response) {
			synctest.Test(t, func(t *testing.T) {
				w := newPartitionsWorld(t, onSegmentWrite(func() error {
					writes.Add(1)
					return nil
				}), nil)
				defer w.stop()
				w.create("t", 3, configs[seed%len(configs)]...)
				c := w.dial()
				for requests := range slices.Chunk(mixedRequests(t, uint64(seed)), pipelined) {
					responses = append(responses, c.pipeline(requests...)...)
				}
			})
			return responses
		}
		want := serve(1, &single)
		for i, got := range serve(2+seed%7, &shared) {
			if !reflect.DeepEqual(got, want[i]) {
				t.Fatalf("seed %d, response %d:\n%+v, want\n%+v", seed, i, got, want[i])
			}
		}
	}
	if shared.Load() > single.Load()*9/10 { // half of the configs share no write
		t.Errorf("%d writes with pipelining, %d without", shared.Load(), single.Load())
	}
}

// A shared write that stops halfway has stored whole batches. The log must hold just the acknowledged
// ones, whether or not the replica's immediate retry succeeds.
func TestGathering_FullDisk(t *testing.T) {
	for failures, want := range map[int32]int16{1: 0, 2: kerr.KafkaStorageError.Code} {
		synctest.Test(t, func(t *testing.T) {
			var failing atomic.Int32
			w := newPartitionsWorld(t, onSegmentWrite(func() error {
				if failing.Add(-1) < 0 {
					return nil
				}
				return &errorfs.Short{Err: syscall.ENOSPC}
			}), nil)
			defer w.stop()
			w.create("t", 1)
			w.dial().produce("t", newBatch(t, "before"))
			acknowledged := []string{"before"}

			failing.Store(failures)
			q := produceRequest(9, 1, "t", newBatch(t, "a"))
			for _, response := range w.dial().pipeline(q, q, q, q, q) {
				p := response.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
				if p.ErrorCode != want {
					t.Errorf("%d failures: error %d, want %d", failures, p.ErrorCode, want)
				}
				if p.ErrorCode == 0 {
					acknowledged = append(acknowledged, "a")
				}
			}
			w.pass(2 * time.Second)
			w.dial().produce("t", newBatch(t, "after"))
			if got := w.values("t"); !slices.Equal(got, append(acknowledged, "after")) {
				t.Errorf("%d failures: the log has %v after acknowledging %v", failures, got, acknowledged)
			}
		})
	}
}

// If the half cannot be truncated either, the reopened log ends among the batches.
func TestGathering_APartialWriteIsNotAcknowledged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := errorfs.Wrap(vfs.NewMem(), nil)
		w := newPartitionsWorld(t, disk, nil)
		defer w.stop()
		w.create("t", 1)
		w.dial().produce("t", newBatch(t, "before"))
		var requests []kmsg.Request
		for i := range int32(5) {
			requests = append(requests, produceRequest(9, -1, "t", buildBatch(t, sequenced(7, 0, i), fmt.Sprint(i))))
		}
		var mutations atomic.Int32
		disk.SetInject(func(op errorfs.Op, path string, _ int) error {
			if !op.Mutates() || !strings.HasSuffix(path, ".log") || mutations.Add(1) > 2 {
				return nil
			}
			return &errorfs.Short{Err: syscall.ENOSPC}
		})
		for _, want := range []int16{kerr.KafkaStorageError.Code, 0} { // the producer retries
			for i, response := range w.dial().pipeline(requests...) {
				if got := response.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode; got != want {
					t.Errorf("request %d: error %d, want %d", i, got, want)
				}
			}
		}
		if got := w.values("t"); !slices.Equal(got, []string{"before", "0", "1", "2", "3", "4"}) {
			t.Errorf("the log has %v", got)
		}
	})
}

func TestGathering_EachResponseAwaitsItsOwnCommit(t *testing.T) {
	world(t, nil, func(w *partitionsWorld) {
		w.createFollowed(1)
		follower, producer := w.openSession(2, 1), w.dial()
		w.dial().pipeline(produceRequest(9, 1, "t", newBatch(t, "before")))
		q := produceRequest(9, -1, "t", newBatch(t, "a"))
		producer.sendAll(q, q, q)
		synctest.Wait()
		follower.moved, follower.offsets = []int32{0}, []int64{3}
		follower.round(follower.next(0), func() {})
		for i, want := range []int16{0, 0, kerr.RequestTimedOut.Code} {
			if got := await[*kmsg.ProduceResponse](producer, q).Topics[0].Partitions[0].ErrorCode; got != want {
				t.Errorf("request %d: error %d, want %d", i, got, want)
			}
		}
	})
}

func TestGathering_OutlivesItsConnection(t *testing.T) {
	world(t, nil, func(w *partitionsWorld) {
		w.create("t", 1)
		c := w.dial()
		if _, err := c.conn.Write(slices.Repeat(c.encode(produceRequest(9, 0, "t", newBatch(t, "a"))), 3)); err != nil {
			t.Fatal(err)
		}
		c.conn.Close()
		synctest.Wait()
		if got := w.values("t"); len(got) != 3 {
			t.Errorf("the log has %v, want three records", got)
		}
	})
}

func TestGathering_ServesNothingAfterAHangup(t *testing.T) {
	for _, cause := range []string{"fault", "acks=0"} {
		world(t, nil, func(w *partitionsWorld) {
			w.create("t", 1, "sluice.sync.enable", "false") // so that the response is due at once
			w.handlers.Faults = new(fault.Set)
			last := produceRequest(9, 0, "t", newBatch(t, "last"), newBatch(t, "no such partition"))
			if cause == "fault" {
				last = produceRequest(9, 1, "t", newBatch(t, "last"))
				if _, err := w.handlers.Faults.Add(fault.Fault{API: "Produce", Drop: "after", Count: 1}); err != nil {
					t.Fatal(err)
				}
			}
			c := w.dial()
			c.sendAll(last, produceRequest(9, 1, "t", newBatch(t, "too late")))
			if closed, got := c.closed(), w.values("t"); !closed || !slices.Equal(got, []string{"last"}) {
				t.Errorf("%s: closed %v, and the log has %v", cause, closed, got)
			}
		})
	}
}

// inflating returns a tiny batch for each partition, which takes nearly 1 MiB to recompress.
func inflating(t *testing.T, o batchOptions, partitions int) [][]byte {
	o.Codec = compress.Zstd
	return slices.Repeat([][]byte{buildBatch(t, o, strings.Repeat("0", 1_000_000))}, partitions)
}

func TestGathering_KeepsNoRecompressedBatches(t *testing.T) {
	const partitions = 12 // both requests fit one read
	allocated := func() int64 {
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return int64(stats.TotalAlloc)
	}
	synctest.Test(t, func(t *testing.T) {
		var atFirstWrite atomic.Int64
		w := newPartitionsWorld(t, onSegmentWrite(func() error {
			atFirstWrite.CompareAndSwap(0, allocated())
			return nil
		}), nil)
		defer w.stop()
		w.create("t", partitions, "compression.type", "lz4")
		w.dial().pipeline(produceRequest(9, 1, "t", inflating(t, plainOptions(), partitions)...), produceRequest(9, 1, "t", newBatch(t, "a")))
		if later := allocated() - atFirstWrite.Load(); later < (partitions-1)*1_000_000 {
			t.Errorf("only %d bytes were allocated after the first write, so the copies existed at once", later)
		}
	})
}

// The two batches after the refused one would share a write.
func TestGathering_NoBatchOvertakesARefusedOne(t *testing.T) {
	world(t, nil, func(w *partitionsWorld) {
		w.create("t", 1)
		var requests []kmsg.Request
		for sequence := range int32(3) {
			o := plainOptions()
			o.ProducerID, o.ProducerEpoch, o.BaseSequence = 7, 0, sequence
			requests = append(requests, produceRequest(9, -1, "t", buildBatch(t, o, fmt.Sprint(sequence))))
		}
		corrupt := slices.Clone(requests[0].(*kmsg.ProduceRequest).Topics[0].Partitions[0].Records)
		corrupt[len(corrupt)-2]++
		c := w.dial()
		c.pipeline(produceRequest(9, -1, "t", corrupt))
		c.pipeline(requests[1:]...)
		c.pipeline(requests...)
		if got := w.values("t"); !slices.Equal(got, []string{"0", "1", "2"}) {
			t.Errorf("the log has %v", got)
		}
	})
}
