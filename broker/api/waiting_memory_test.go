package api_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/server"
	"sluice/internal/memory"
	"sluice/protocol/uuid"
)

func waitingBytes(partitions int64) int64 { return 1024 + 400*partitions }

func (w *partitionsWorld) limit(share memory.Share, bytes int64) *memory.Pool {
	w.handlers.Memory = memory.NewAccountant(0)
	w.handlers.Reroute()
	pool := w.handlers.Memory.Pool(share)
	pool.SetLimit(bytes)
	return pool
}

// Each case sends its fetch twice, while a wide one waits. The times are virtual.
func TestFetch_WaitsOnlyWithMemory(t *testing.T) {
	const wide, wait = 20, 2 * time.Second
	const consumer, uncountedPartitions, maxFetchPause = -1, 8, 500 * time.Millisecond
	for name, test := range map[string]struct {
		version    int16
		replicaID  int32
		partitions int
		room       int64 // in wide fetches
		want       time.Duration
	}{
		"with room":           {12, consumer, wide, 3, 2 * wait},
		"at its user's limit": {12, consumer, wide, 2, maxFetchPause},
		"an old version":      {3, consumer, wide, 1, maxFetchPause},
		"a few partitions":    {12, consumer, uncountedPartitions, 1, 2 * wait},
		"a follower":          {12, 2, wide, 1, 2 * wait},
	} {
		world(t, nil, func(w *partitionsWorld) {
			w.createFollowed(wide)
			pool := w.limit(memory.WaitingFetches, test.room*waitingBytes(wide))
			holder := fetchRequest(12, "t", uuid.UUID{}, make([]int64, wide)...)
			holder.MaxWaitMillis, holder.MinBytes = 10_000, 1
			other := w.dial()
			other.send(holder)
			w.pass(time.Second)

			q := fetchRequest(test.version, "t", uuid.UUID{}, make([]int64, test.partitions)...)
			q.ReplicaID, q.MaxWaitMillis, q.MinBytes = test.replicaID, int32(wait.Milliseconds()), 1
			c, began := w.dial(), time.Now()
			ask[*kmsg.FetchResponse](c, q)
			synctest.Wait() // The first fetch releases its memory only after its response.
			ask[*kmsg.FetchResponse](c, q)
			took := time.Since(began)
			await[*kmsg.FetchResponse](other, holder)
			w.pass(time.Second)
			if took != test.want || pool.Used() != 0 {
				t.Errorf("%s: took %v, and left %d bytes", name, took, pool.Used())
			}
		})
	}
}

func TestProduce_IsPipelinedOnlyWithMemory(t *testing.T) {
	world(t, nil, func(w *partitionsWorld) {
		w.createFollowed(1) // its follower never fetches
		w.create("healthy", 1)
		pool := w.limit(memory.WaitingProduces, 2*waitingBytes(1))
		q := produceRequest(11, -1, "t", newBatch(t, "v"))
		q.TimeoutMillis = 1000
		stalled := w.dial()
		for range 3 {
			stalled.send(q)
			w.pass(time.Millisecond)
		}
		ask[*kmsg.ProduceResponse](w.dial(), produceRequest(11, -1, "healthy", newBatch(t, "v")))
		if pool.Used() != pool.Limit() || !w.handlers.Pipelined(int16(kmsg.OffsetCommit)) {
			t.Errorf("the stalled requests hold %d bytes, or commits wait too", pool.Used())
		}
		w.pass(1500 * time.Millisecond)
		if pool.Used() != waitingBytes(1) {
			t.Errorf("the third request holds %d bytes", pool.Used())
		}
		w.pass(time.Second)
		if pool.Used() != 0 {
			t.Errorf("%d bytes are left", pool.Used())
		}
	})
}

func TestFetch_OfASessionOrTheNodeWaitsWithoutMemory(t *testing.T) {
	world(t, nil, func(w *partitionsWorld) {
		w.create("t", 20)
		w.limit(memory.WaitingFetches, 1).Charge(1)
		c, offsets := w.dial(), make([]int64, 20)
		own := fetchRequest(12, "t", uuid.UUID{}, offsets...)
		own.MaxWaitMillis, own.MinBytes = 2000, 1
		next := *own
		next.SessionID, next.SessionEpoch = c.session("t", offsets...), 1
		began := time.Now() // virtual
		ask[*kmsg.FetchResponse](c, &next)
		answered := make(chan error, 1)
		w.handlers.Answer(w.t.Context(), own, func(_ []byte, err error) { answered <- err })
		if err := <-answered; err != nil || time.Since(began) != 4*time.Second {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}

// A session's next fetch is a few bytes long, but its response can hold every partition.
func TestFetch_OfALargeSessionNeedsMemoryForResponses(t *testing.T) {
	const consumer, fewParts = -1, 100
	for name, test := range map[string]struct {
		replicaID  int32
		partitions int
		refused    bool
	}{
		"a large session": {consumer, fewParts + 1, true},
		"a small session": {consumer, fewParts, false},
		"a follower":      {2, fewParts + 1, false},
	} {
		world(t, nil, func(w *partitionsWorld) {
			w.createFollowed(test.partitions)
			first := fetchRequest(12, "t", uuid.UUID{}, make([]int64, test.partitions)...)
			first.ReplicaID, first.SessionEpoch = test.replicaID, 0
			c := w.dial()
			next := incremental(ask[*kmsg.FetchResponse](c, first).SessionID, 1, 0, 1)
			next.ReplicaID = test.replicaID

			slow, unread := w.dial(), fetchRequest(12, "missing", uuid.UUID{}, make([]int64, 500)...)
			slow.send(unread)
			synctest.Wait()
			w.server.SetLimits(server.Limits{QueuedBytes: 4096}) // a fraction of the unread response
			c.send(next)
			if _, err := c.receive(next); (err != nil) != test.refused {
				t.Errorf("%s: while a response is unread, got the error %v", name, err)
			}

			await[*kmsg.FetchResponse](slow, unread)
			synctest.Wait()
			next.SessionEpoch++
			if code := ask[*kmsg.FetchResponse](w.dial(), next).ErrorCode; code != 0 {
				t.Errorf("%s: after the response was read, got the code %d", name, code)
			}
		})
	}
}
