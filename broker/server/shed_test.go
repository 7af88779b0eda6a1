package server

import (
	"encoding/binary"
	"io"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// Under contention, stalled uploads are closed and progressing ones are kept.
func TestShed_SlowFramesGiveWay(t *testing.T) {
	onPipe(t, echo, Limits{QueuedBytes: 17 << 20}, func(t *testing.T, s *Server, dial func() client) {
		half := make([]byte, 300_000)
		binary.BigEndian.PutUint32(half, 2<<20)
		var slow []client
		for range 3 { // fills laneShared and laneFallback
			c := dial()
			go c.Write(half)
			synctest.Wait()
			slow = append(slow, c)
		}
		time.Sleep(time.Minute) // fake time: without others, the slow have all the time they want
		if n := s.Connections(); n != len(slow) {
			t.Fatalf("%d of %d connections are left", n, len(slow))
		}

		small, large := dial(), dial()
		small.send(1, "heartbeat")
		small.expect(1, "heartbeat")
		steady := slow[0]
		go func() { // 120 kB or more in each interval
			for range 40 {
				steady.Write(half[4:40_004])
				time.Sleep(shedInterval * 3 / 10)
			}
		}()
		start := time.Now()
		body := string(make([]byte, 1_500_000))
		go large.send(1, body)
		large.expect(1, body)
		if took := time.Since(start); took > 2*shedInterval {
			t.Errorf("a request waited %v for memory", took)
		}
		time.Sleep(2 * shedInterval)
		synctest.Wait()
		if n := s.Connections(); n != 3 {
			t.Errorf("%d connections are left, want those that send whole requests and the one that gets on", n)
		}
		time.Sleep(time.Minute)
		synctest.Wait()
	})
}

// Stalled large uploads stay within the budget and do not delay smaller requests.
func TestShed_HalfLargeFramesKeepToTheLimit(t *testing.T) {
	const limit, announced, attackers = 64 << 20, 16 << 20, 60
	onPipe(t, echo, Limits{QueuedBytes: limit}, func(t *testing.T, s *Server, dial func() client) {
		half := make([]byte, 3_000_000)
		binary.BigEndian.PutUint32(half, announced)
		for range attackers {
			go dial().Write(half)
		}
		synctest.Wait()
		other := dial()
		body := string(make([]byte, 1_500_000))
		round := int32(0)
		for ; s.large.waiting.Load() > 0; round++ {
			if used := s.budget.used() + s.large.used(); used > limit {
				t.Fatalf("%d bytes are held", used)
			}
			start := time.Now()
			go other.send(round, body)
			other.expect(round, body)
			if took := time.Since(start); took > 0 {
				t.Errorf("a request waited %v for memory", took)
			}
			time.Sleep(shedInterval / 4) // fake time
		}
		t.Logf("%d of %d connections are left after %v", s.Connections()-1, attackers, time.Duration(round)*shedInterval/4)
	})
}

// Concurrent large frames that together exceed the budget all complete.
func TestShed_LargeFramesTakeTurns(t *testing.T) {
	onPipe(t, echo, Limits{QueuedBytes: 16 << 20}, func(t *testing.T, s *Server, dial func() client) {
		body := string(make([]byte, 5_000_000))
		request := requestBytes(1, body)
		var wait sync.WaitGroup
		for range 20 {
			c := dial()
			wait.Go(func() {
				for rest := request; len(rest) > 0; {
					n := min(len(rest), 50_000)
					if _, err := c.Write(rest[:n]); err != nil {
						t.Errorf("after %d bytes: %v", len(request)-len(rest), err)
						return
					}
					rest = rest[n:]
					time.Sleep(time.Millisecond) // fake time
				}
				c.expect(1, body)
			})
		}
		wait.Wait()
	})
}

// Under contention, a client that does not read is closed and a slow reader is kept.
func TestShed_UnreadAnswersGiveWay(t *testing.T) {
	large := string(make([]byte, 2<<20))
	d := dispatcherFunc(func(r *Request) Reply {
		if string(r.Body) == "large" {
			return Now(answer(r, large))
		}
		return echo(r)
	})
	onPipe(t, d, Limits{QueuedBytes: 17 << 20}, func(t *testing.T, s *Server, dial func() client) {
		var slow []client
		for range 4 { // nearly the whole budget
			c := dial()
			c.send(1, "large")
			synctest.Wait()
			slow = append(slow, c)
		}
		time.Sleep(time.Minute) // fake time: without others, the slow have all the time they want
		if n := s.Connections(); n != len(slow) {
			t.Fatalf("%d of %d connections are left", n, len(slow))
		}
		steady := slow[0]
		go func() { // 120 kB or more in each interval
			chunk := make([]byte, 40_000)
			for range 10 {
				io.ReadFull(steady, chunk)
				time.Sleep(shedInterval * 3 / 10)
			}
		}()
		other := dial()
		start := time.Now()
		body := string(make([]byte, 1_500_000))
		go other.send(1, body)
		other.expect(1, body)
		if took := time.Since(start); took > 2*shedInterval {
			t.Errorf("a request waited %v for memory", took)
		}
		time.Sleep(2 * shedInterval)
		synctest.Wait()
		if n := s.Connections(); n != 2 {
			t.Errorf("%d connections are left, want the one that sent a request and the one that reads", n)
		}
		time.Sleep(time.Minute)
		synctest.Wait()
	})
}

// Most of these producers wait for memory, the last ones for longer than uploadTimeout.
func TestShed_SparesUploadsThatMakeProgress(t *testing.T) {
	for name, link := range map[string]struct {
		bytes int
		pause time.Duration
	}{
		"steady":      {2500, time.Second / 4},
		"with pauses": {20_000, uploadStall - time.Millisecond},
	} {
		onPipe(t, acknowledging, Limits{QueuedBytes: 4 << 20}, func(t *testing.T, s *Server, dial func() client) {
			request := requestBytes(1, string(make([]byte, 200_000)))
			var producers sync.WaitGroup
			for range 40 {
				c := dial()
				producers.Go(func() {
					for chunk := range slices.Chunk(request, link.bytes) {
						time.Sleep(link.pause) // fake time
						if _, err := c.Write(chunk); err != nil {
							t.Errorf("%s: %v", name, err)
							return
						}
					}
					c.expect(1, "")
				})
			}
			time.Sleep(uploadTimeout)
			if s.budget.waiting.Load() == 0 {
				t.Errorf("%s: nobody waits for memory", name)
			}
			producers.Wait()
		})
	}
}

func TestShed_ATrickleGivesWayAfterTheClientsTimeouts(t *testing.T) {
	onPipe(t, acknowledging, Limits{QueuedBytes: 8 << 20}, func(t *testing.T, _ *Server, dial func() client) {
		trickle := dial()
		stall(func() client { return trickle }, 1, 4<<20, 3_000_000)
		var writer sync.WaitGroup
		writer.Go(func() {
			for range 2 * uploadTimeout / time.Second {
				trickle.Write([]byte{0})
				time.Sleep(time.Second) // fake time
			}
		})
		if waited := dial().roundTrip(4_000_000); waited < uploadTimeout || waited > uploadTimeout+shedInterval {
			t.Errorf("a request waited %v of fake time", waited)
		}
		writer.Wait()
	})
}
