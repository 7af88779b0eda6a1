package server

import (
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"sluice/internal/memory"
)

// sendSlowly sends a request at 40 kB per second of fake time.
func (c client) sendSlowly(body string) {
	for chunk := range slices.Chunk(requestBytes(1, body), 20_000) {
		if _, err := c.Write(chunk); err != nil {
			c.t.Errorf("a slow upload: %v", err)
			return
		}
		time.Sleep(time.Second / 2)
	}
}

// Slow clients keep arriving after laneShared has filled, and are established for their second request.
func TestPace_SlowUploadsDoNotDelayQuickOnes(t *testing.T) {
	const limit, size = 8 << 20, 250_000
	synctest.Test(t, func(t *testing.T) {
		requests, connections := memory.NewPool(limit), memory.NewPool(64<<20)
		dial := startWithHosts(t, Options{Dispatcher: acknowledging, RequestMemory: requests, ConnectionMemory: connections}, ListenerConfig{})
		established := dial(1)
		established.roundTrip(size)
		var slow sync.WaitGroup
		for range 60 {
			c := dial(1)
			slow.Go(func() {
				defer c.Close()
				for range 2 {
					c.sendSlowly(string(make([]byte, size)))
					c.expect(1, "")
				}
			})
			time.Sleep(time.Second / 3) // fake time
			fresh := dial(1)
			if waited := established.roundTrip(size) + fresh.roundTrip(size); waited > 0 {
				t.Errorf("quick clients waited %v of fake time", waited)
			}
			fresh.Close()
			if used := requests.Used(); used > limit/2 {
				t.Errorf("requests hold %d bytes", used)
			}
		}
		slow.Wait()
		established.Close()
		synctest.Wait()
		if leaked := requests.Used() + connections.Used(); leaked != 0 {
			t.Errorf("%d bytes leaked", leaked)
		}
	})
}

// On TCP, a small request enlarges the read buffer, from which the next one's sample then starts.
func TestPace_SampledFramesArriveIntact(t *testing.T) {
	s, address := startListener(t, Options{Dispatcher: echo, Limits: Limits{QueuedBytes: 64 << 20}}, ListenerConfig{Name: "PLAINTEXT"})
	for _, l := range []lane{laneShared, laneFallback} {
		s.budget.tryTake(l, int(s.budget.laneBytes(l)))
	}
	c, random := dial(t, address), rand.NewChaCha8([32]byte{})
	var bodies []string
	var stream []byte
	for i := range 100 {
		body := make([]byte, rand.New(random).IntN(1000<<(i%9)))
		random.Read(body)
		bodies = append(bodies, string(body))
		stream = append(stream, requestBytes(1, string(body))...)
	}
	go c.Write(stream)
	for _, body := range bodies {
		c.expect(1, body)
	}
}

func TestPace_AClientThatStallsInItsSampleGivesWay(t *testing.T) {
	onPipe(t, acknowledging, Limits{QueuedBytes: 8 << 20}, func(t *testing.T, s *Server, dial func() client) {
		s.large.take(int(s.large.laneBytes(laneShared)))
		holder := s.large.reserve("", 4<<20, false)
		stall(dial, 1, 4<<20, 5000)
		s.large.cancel(holder) // laneFallback passes to the stalled client
		if waited := dial().roundTrip(4_000_000); waited > uploadStall+shedInterval {
			t.Errorf("a request waited %v of fake time", waited)
		}
	})
}

func TestPace_SamplesTakeOnlySpareMemory(t *testing.T) {
	const clients, limit = 20, 2 << 20
	for most, listener := range map[int64]ListenerConfig{
		limit/2 + burstBytes + clients/2*plainConnectionBytes: {},
		clients * plainConnectionBytes:                        {PreLoginFrameBytes: 1 << 20, LoginTimeout: time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			pool := memory.NewPool(limit)
			dial := startWithHosts(t, Options{Dispatcher: acknowledging, ConnectionMemory: pool, Limits: Limits{QueuedBytes: 64 << 10}}, listener)
			for range clients {
				stall(func() client { return dial(1) }, 1, 500_000, 5000)
			}
			if used := pool.Used(); used > most {
				t.Errorf("connections hold %d bytes, want at most %d", used, most)
			}
		})
	}
}
