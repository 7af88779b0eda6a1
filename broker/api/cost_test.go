//go:build !race

// The race detector allocates, and makes sync.Pool drop buffers.

package api_test

import (
	"encoding/binary"
	"io"
	"runtime/metrics"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/uuid"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// cost is the broker's work for one round of requests.
type cost struct{ allocations, socketCalls, fileCalls, goroutines int }

const (
	warmUpRounds = 20
	costRounds   = 200
)

// TestCost guards the hot paths against drift. Raise a limit only for a reason that is worth the
// CPU of every request.
//
// On a pipe, each delayed response takes a goroutine. On TCP, small ones are written inline.
func TestCost(t *testing.T) {
	produce := func(w *partitionsWorld, acks int16, partitions, pipelined int) *script {
		return w.dial().script(pipelined, func(int) kmsg.Request {
			return produceRequest(12, acks, "t", slices.Repeat([][]byte{newBatch(w.t, "value")}, partitions)...)
		})
	}
	// follow returns a session's fetches, if each round appends that many records to the partitions.
	follow := func(session *sessionClient, records int64, partitions ...int32) *script {
		return session.script(1, func(round int) kmsg.Request {
			session.moved = partitions
			for _, index := range partitions {
				session.offsets[index] = records * int64(round)
			}
			q := session.next(500)
			session.epoch++
			return q
		})
	}
	for _, test := range []struct {
		name    string
		limit   cost
		prepare func(w *partitionsWorld) (round func())
	}{
		{"Produce", cost{28, 2, 4, 2}, func(w *partitionsWorld) func() {
			w.create("t", 1)
			return produce(w, -1, 1, 1).exchange
		}},
		{"Produce to 20 partitions", cost{39, 2, 42, 2}, func(w *partitionsWorld) func() {
			w.create("t", 20)
			return produce(w, -1, 20, 1).exchange
		}},
		{"5 pipelined Produces", cost{103, 2, 4, 2}, func(w *partitionsWorld) func() {
			w.create("t", 1)
			return produce(w, -1, 1, 5).exchange
		}},
		{"Fetch", cost{15, 2, 1, 0}, func(w *partitionsWorld) func() {
			w.create("t", 1)
			produce(w, 1, 1, 1).exchange()
			return w.dial().script(1, func(int) kmsg.Request { return fetchRequest(12, "t", uuid.UUID{}, 0) }).exchange
		}},
		{"replication of 3 pipelined Produces to 2 partitions", cost{116, 4, 8, 3}, func(w *partitionsWorld) func() {
			w.createFollowed(2)
			producer, session := produce(w, -1, 2, 3), w.openSession(2, 2)
			follower := follow(session, 3, 0, 1)
			follower.send()
			return func() {
				producer.send()
				follower.receive()
				follower.send()
				producer.receive()
			}
		}},
		// Each reader sends one Fetch for a batch. The high watermark needs no round of its own.
		{"a batch for a follower and a consumer, beside 99 idle partitions", cost{87, 6, 6, 4}, func(w *partitionsWorld) func() {
			w.createFollowed(100)
			producer := produce(w, -1, 1, 1)
			follower := follow(w.openSession(2, 100), 1, 0)
			consumer := follow(w.openSession(-1, 100), 1, 0)
			follower.send()
			return func() {
				consumer.send()
				producer.send()
				follower.receive()
				follower.send()
				producer.receive()
				consumer.receive()
			}
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				disk := errorfs.Wrap(vfs.NewMem(), nil)
				w := newPartitionsWorld(t, disk, nil)
				defer w.stop()
				got, limit := w.measure(disk, test.prepare(w)), test.limit
				if got.allocations > limit.allocations || got.socketCalls > limit.socketCalls || got.fileCalls > limit.fileCalls || got.goroutines > limit.goroutines {
					t.Errorf("a round costs %+v, limit %+v", got, limit)
				}
				if r, _ := w.set.Get("t", 0); r.HighWatermark() == 0 || r.HighWatermark() != r.LogEndOffset() || got.fileCalls == 0 {
					t.Errorf("the rounds failed: %d of %d records are committed", r.HighWatermark(), r.LogEndOffset())
				}
			})
		})
	}
}

// measure returns the mean cost of a round, rounded down.
func (w *partitionsWorld) measure(disk *errorfs.FS, round func()) cost {
	total := func() cost {
		created := []metrics.Sample{{Name: "/sched/goroutines-created:goroutines"}}
		metrics.Read(created)
		return cost{socketCalls: int(w.socketCalls.Load()), fileCalls: disk.Count(), goroutines: int(created[0].Value.Uint64())}
	}
	for range warmUpRounds {
		round()
	}
	before := total()
	allocations := testing.AllocsPerRun(costRounds-1, round) // it adds one run
	after := total()
	return cost{
		allocations: int(allocations),
		socketCalls: (after.socketCalls - before.socketCalls) / costRounds,
		fileCalls:   (after.fileCalls - before.fileCalls) / costRounds,
		goroutines:  (after.goroutines - before.goroutines) / costRounds,
	}
}

// A script is a client whose requests are encoded in advance, so that it allocates nothing.
type script struct {
	client    *client
	rounds    [][]byte
	pipelined int // requests in a round
	buffer    [4096]byte
}

func (c *client) script(pipelined int, request func(round int) kmsg.Request) *script {
	s := &script{client: c, pipelined: pipelined}
	for round := range warmUpRounds + costRounds + 1 {
		s.rounds = append(s.rounds, slices.Repeat(c.encode(request(round)), pipelined))
	}
	return s
}

func (s *script) send() {
	s.must(s.client.conn.Write(s.rounds[0]))
	s.rounds = s.rounds[1:]
	synctest.Wait()
}

func (s *script) receive() {
	for range s.pipelined {
		s.must(io.ReadFull(s.client.conn, s.buffer[:4]))
		s.must(io.ReadFull(s.client.conn, s.buffer[:binary.BigEndian.Uint32(s.buffer[:])]))
	}
	synctest.Wait()
}

func (s *script) exchange() {
	s.send()
	s.receive()
}

func (s *script) must(_ int, err error) {
	if err != nil {
		s.client.w.t.Fatal(err)
	}
}
