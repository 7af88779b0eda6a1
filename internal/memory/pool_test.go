package memory

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
)

// poolModel is what a pool must do: grant from the front of one queue whatever fits.
type poolModel struct {
	limit int64
	held  []int64
	queue []*modelClaim
}

type modelClaim struct {
	*Claim
	bytes   int64
	granted bool // by the pool
}

func (m *poolModel) used() (sum int64) {
	for _, bytes := range m.held {
		sum += bytes
	}
	return sum
}

func (m *poolModel) fits(bytes int64) bool { return len(m.held) == 0 || m.used()+bytes <= m.limit }

func (m *poolModel) release(p *Pool, i int) {
	p.Release(m.held[i])
	m.held = slices.Delete(m.held, i, i+1)
}

func (m *poolModel) check(t *testing.T, p *Pool) {
	t.Helper()
	for len(m.queue) > 0 && m.fits(m.queue[0].bytes) {
		if c := m.queue[0]; !c.granted || c.Withdraw() {
			t.Fatalf("the oldest claim, of %d bytes, fits but waits", c.bytes)
		}
		m.held = append(m.held, m.queue[0].bytes)
		m.queue = m.queue[1:]
	}
	if slices.ContainsFunc(m.queue, func(c *modelClaim) bool { return c.granted }) {
		t.Fatal("a claim was granted out of turn or beyond the limit")
	}
	if p.Used() != m.used() || p.Waiting() != len(m.queue) {
		t.Fatalf("%d bytes used and %d waiting, want %d and %d", p.Used(), p.Waiting(), m.used(), len(m.queue))
	}
}

func (m *poolModel) step(t *testing.T, p *Pool, random *rand.Rand) {
	t.Helper()
	bytes := 1 + random.Int64N(1<<random.IntN(9))
	switch action := random.IntN(20); {
	case action < 6:
		c := &modelClaim{bytes: bytes}
		c.Claim = p.Claim(bytes, func() { c.granted = true })
		m.queue = append(m.queue, c)
	case action < 9:
		want := len(m.queue) == 0 && m.fits(bytes)
		if got := p.TryReserve(bytes); got != want {
			t.Fatalf("TryReserve(%d) = %t", bytes, got)
		}
		if want {
			m.held = append(m.held, bytes)
		}
	case action == 9:
		p.Charge(bytes)
		m.held = append(m.held, bytes)
	case action == 10:
		m.limit = 50 + bytes
		p.SetLimit(m.limit)
	case action < 13 && len(m.queue) > 0:
		i := random.IntN(len(m.queue))
		if !m.queue[i].Withdraw() {
			t.Fatal("a waiting claim cannot be withdrawn")
		}
		m.queue = slices.Delete(m.queue, i, i+1)
	case len(m.held) > 0:
		m.release(p, random.IntN(len(m.held)))
	}
}

func TestPool_FollowsItsModel(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		m := &poolModel{limit: 100}
		p := NewPool(m.limit)
		for range 300 {
			m.step(t, p, random)
			m.check(t, p)
		}
		for len(m.held) > 0 {
			m.release(p, 0)
			m.check(t, p)
		}
		if p.Used() != 0 || p.Waiting() != 0 {
			t.Fatalf("seed %d: after all releases, %d bytes are used and %d claims wait", seed, p.Used(), p.Waiting())
		}
	}
}

// A lost wake-up or a starved reservation makes this test hang.
func TestPool_StaysWithinItsLimitUnderConcurrentUse(t *testing.T) {
	const limit = 100
	p := NewPool(limit)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	var held atomic.Int64
	var workers sync.WaitGroup
	for seed := range uint64(8) {
		workers.Go(func() {
			random := rand.New(rand.NewPCG(seed, 0))
			for range 2000 {
				bytes := 1 + random.Int64N(limit+10)
				ctx := []context.Context{t.Context(), ended}[random.IntN(2)]
				if p.Reserve(ctx, bytes) != nil {
					continue
				}
				if sum := held.Add(bytes); sum > limit && sum != bytes {
					t.Errorf("%d bytes are reserved", sum)
				}
				held.Add(-bytes)
				p.Release(bytes)
			}
		})
	}
	workers.Wait()
	if p.Used() != 0 || p.Waiting() != 0 {
		t.Errorf("%d bytes are used and %d claims wait", p.Used(), p.Waiting())
	}
}

func TestPool_ReserveEndsWithItsContext(t *testing.T) {
	p := NewPool(10)
	p.Charge(10)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := p.Reserve(ctx, 1); !errors.Is(err, context.Canceled) || p.Used() != 10 || p.Waiting() != 0 {
		t.Errorf("got %v, with %d bytes used and %d waiting", err, p.Used(), p.Waiting())
	}
}

func TestPool_AllocatesNothingWhileNobodyWaits(t *testing.T) {
	for _, p := range []*Pool{nil, NewPool(10)} {
		ctx := t.Context()
		allocations := testing.AllocsPerRun(100, func() {
			if p.Reserve(ctx, 5) == nil {
				p.Release(5)
			}
		})
		if allocations > 0 {
			t.Errorf("%v allocations", allocations)
		}
	}
}

func TestPool_NilGrantsEverythingAndCountsNothing(t *testing.T) {
	var p *Pool
	p.SetLimit(1)
	p.Charge(5)
	p.Set(5)
	p.OnPressure(nil)
	p.List(nil)()
	if !p.For("a").TryReserve(math.MaxInt64) {
		t.Error("a reservation was refused")
	}
	if p.Limit() != math.MaxInt64 || p.Used() != 0 || p.Waiting() != 0 {
		t.Errorf("%d of %d bytes are used and %d claims wait", p.Used(), p.Limit(), p.Waiting())
	}
}

// A method that takes the lock makes this test hang.
func TestPool_TakesNoLockWhileNobodyWaits(t *testing.T) {
	p := NewPool(10)
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.Reserve(t.Context(), 5); err != nil {
		t.Fatal(err)
	}
	p.Release(3)
	if p.Used() != 2 {
		t.Errorf("%d bytes are used", p.Used())
	}
}

func TestPool_WithoutANodeMayHaveNoRoom(t *testing.T) {
	if got := NewPool(0).Limit(); got != 0 {
		t.Errorf("got %d", got)
	}
}
