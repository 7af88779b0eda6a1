package api_test

import (
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/metrics"
	"sluice/broker/testhook/fault"
	"sluice/storage/journal"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

func TestProduce_OneFetchCarriesTheBurst(t *testing.T) {
	world(t, nil, func(w *partitionsWorld) {
		w.createFollowed(2)
		follower := w.openSession(2, 2)
		q := produceRequest(9, 0, "t", newBatch(t, "a"), newBatch(t, "b"))
		follower.round(follower.next(500), func() { w.dial().sendAll(q, q, q) })
		if !slices.Equal(follower.offsets, []int64{3, 3}) {
			t.Errorf("the follower is at %v, want all three requests", follower.offsets)
		}
	})
}

func TestProduce_ADelayedRequestEndsTheBurst(t *testing.T) {
	world(t, nil, func(w *partitionsWorld) {
		w.createFollowed(2)
		w.handlers.Faults = new(fault.Set)
		if _, err := w.handlers.Faults.Add(fault.Fault{API: "Produce", Topic: "t", Partition: new(int32(1)), DelayMs: 10_000}); err != nil {
			t.Fatal(err)
		}
		follower, began := w.openSession(2, 2), time.Now() // the time is virtual
		follower.round(follower.next(500), func() {
			w.dial().sendAll(produceRequest(9, 0, "t", newBatch(t, "a")), produceRequest(9, 0, "t", newBatch(t, "b"), newBatch(t, "c")))
		})
		if waited := time.Since(began); waited > 0 || !slices.Equal(follower.offsets, []int64{1, 0}) {
			t.Errorf("the follower is at %v after %v, want the first request at once", follower.offsets, waited)
		}
	})
}

// onRound returns a disk that calls f before the sync of each round's frame.
func onRound(f func() error) vfs.FS {
	var created atomic.Bool
	return errorfs.Wrap(vfs.NewMem(), func(op errorfs.Op, path string, _ int) error {
		if op == errorfs.OpSync && strings.Contains(path, journal.Folder) && created.Swap(true) {
			return f()
		}
		return nil
	})
}

// The partitions share one sync and the follower fetches meanwhile, but the response waits for the outcome.
func TestProduce_RespondsAfterTheSync(t *testing.T) {
	for _, acks := range []int16{1, -1} {
		for outcome, want := range map[error]int16{nil: 0, syscall.ENOSPC: kerr.KafkaStorageError.Code, syscall.EIO: kerr.KafkaStorageError.Code} {
			synctest.Test(t, func(t *testing.T) {
				var syncs atomic.Int32
				release := make(chan struct{})
				w := newPartitionsWorld(t, onRound(func() error {
					syncs.Add(1)
					<-release
					return outcome
				}), nil)
				defer func() { _ = w.shutDown() }() // a failed log cannot close cleanly
				w.handlers.Metrics = metrics.New("")
				w.createFollowed(2)
				follower, producer := w.openSession(2, 2), w.dial()
				q := produceRequest(9, acks, "t", newBatch(t, "a"), newBatch(t, "b"))
				responses := make(chan *kmsg.ProduceResponse, 1)
				follower.round(follower.next(500), func() {
					go func() { responses <- ask[*kmsg.ProduceResponse](producer, q) }()
				})
				follower.round(follower.next(0), func() {})
				if len(responses) > 0 || syncs.Load() != 1 || !slices.Equal(follower.offsets, []int64{1, 1}) {
					t.Errorf("acks=%d: %d responses during %d syncs; follower at %v", acks, len(responses), syncs.Load(), follower.offsets)
				}
				close(release)
				for _, p := range (<-responses).Topics[0].Partitions {
					if p.ErrorCode != want {
						t.Errorf("acks=%d, sync returns %v: error %d at offset %d", acks, outcome, p.ErrorCode, p.BaseOffset)
					}
				}
				page := httptest.NewRecorder()
				w.handlers.Metrics.Handler().ServeHTTP(page, httptest.NewRequest("GET", "/metrics", nil))
				if counted := strings.Contains(page.Body.String(), `produce_failures_total{topic="t"} 2`); counted != (want != 0) {
					t.Errorf("acks=%d, sync returns %v: two failures are counted: %v", acks, outcome, counted)
				}
			})
		}
	}
}

func TestProduce_PipelinedRequestsShareASync(t *testing.T) {
	const requests = 10
	var syncs atomic.Int32
	var appended sync.WaitGroup
	appended.Add(1)
	w := newPartitionsWorld(t, onRound(func() error {
		syncs.Add(1)
		appended.Wait()
		return nil
	}), nil)
	defer w.stop()
	w.create("t", 1)
	c, q := w.dial(), produceRequest(9, 1, "t", newBatch(t, "a"))
	for range requests {
		c.send(q) // the pipe is unbuffered, so the earlier requests are appended when this returns
	}
	appended.Done()
	c.correlation, c.pipelined = 0, true
	for i := range int64(requests) {
		if p := await[*kmsg.ProduceResponse](c, q).Topics[0].Partitions[0]; p.ErrorCode != 0 || p.BaseOffset != i {
			t.Errorf("request %d: error %d at offset %d", i, p.ErrorCode, p.BaseOffset)
		}
	}
	if syncs.Load() > 4 { // two that overlap, one for all that come meanwhile, and one for the last request
		t.Errorf("%d syncs for %d requests", syncs.Load(), requests)
	}
}

// A stalled disk fails a request at its timeout, and blocks no further threads.
func TestProduce_TimesOutOnAStalledDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var syncs atomic.Int32
		release := make(chan struct{})
		w := newPartitionsWorld(t, onRound(func() error {
			syncs.Add(1)
			<-release
			return nil
		}), nil)
		defer w.stop()
		defer close(release)
		w.create("t", 1)
		if got := w.dial().produce("t", newBatch(t, "a")); got.ErrorCode != kerr.RequestTimedOut.Code || syncs.Load() != 1 {
			t.Errorf("error %d during %d syncs", got.ErrorCode, syncs.Load())
		}
	})
}

// In Kafka the timeout bounds only the wait for followers, so clients of one broker send any value.
func TestProduce_AShortTimeoutAllowsASync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newPartitionsWorld(t, onRound(func() error {
			time.Sleep(50 * time.Millisecond) // the time is virtual
			return nil
		}), nil)
		defer w.stop()
		w.create("t", 1)
		q := produceRequest(9, -1, "t", newBatch(t, "a"))
		q.TimeoutMillis = 0
		if p := ask[*kmsg.ProduceResponse](w.dial(), q).Topics[0].Partitions[0]; p.ErrorCode != 0 {
			t.Errorf("error %d", p.ErrorCode)
		}
	})
}

// Thousands of requests can wait behind a follower that has stopped.
func TestProduce_AnAppendChecksNoWaitingRequest(t *testing.T) {
	world(t, nil, func(w *partitionsWorld) {
		w.createFollowed(1)
		spy, q := w.spy(skipIdle), produceRequest(9, -1, "t", newBatch(t, "a"))
		callsOfOneMore := func() int64 {
			before := spy.calls.Load()
			w.dial().sendAll(q)
			synctest.Wait()
			return spy.calls.Load() - before
		}
		first := callsOfOneMore()
		for waiting := 1; waiting <= 10; waiting++ {
			if calls := callsOfOneMore(); calls != first || w.waiting.Len() != waiting+1 {
				t.Fatalf("request %d made %d calls of the replica, and the first %d", w.waiting.Len(), calls, first)
			}
		}
	})
}

func TestProduce_ARetryAwaitsTheCommitOfItsOriginal(t *testing.T) {
	world(t, nil, func(w *partitionsWorld) {
		w.createFollowed(1)
		c, batch := w.dial(), buildBatch(t, sequenced(5, 0, 0), "v")
		for attempt := range 2 {
			if got := c.produce("t", batch); got.ErrorCode != kerr.RequestTimedOut.Code {
				t.Errorf("attempt %d, before the follower has the batch: error %d", attempt, got.ErrorCode)
			}
		}
		c.follow(2, 1, 0)
		if got := c.produce("t", batch); got.ErrorCode != 0 || got.BaseOffset != 0 {
			t.Errorf("once the follower has it: error %d, offset %d", got.ErrorCode, got.BaseOffset)
		}
	})
}
