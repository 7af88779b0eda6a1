package fetchsession

import (
	"testing"

	"sluice/internal/memory"
)

func TestCache_ConsumersStayWithinTheirMemory(t *testing.T) {
	pool := memory.NewPool(3 * partitionBytes)
	c := New(10, counting())
	c.UseMemory(pool)
	for _, step := range []struct {
		why              string
		follower, cached bool
		nowMs            int64
	}{
		{"it fits", false, true, 0},
		{"the memory is full", false, false, 0},
		{"a follower needs none of it", true, true, 0},
		{"the first session is idle", false, true, minEvictionMs + 1},
	} {
		id := c.add(&session{privileged: step.follower}, 2, step.nowMs)
		if (id != NoSession) != step.cached || pool.Used() != 2*partitionBytes {
			t.Errorf("%s: session %d, with %d bytes used", step.why, id, pool.Used())
		}
	}
	last := c.find(3)
	c.touch(last, 4, minEvictionMs+1)
	if c.find(3) != nil || pool.Used() != 0 {
		t.Errorf("a session grew beyond the memory, of which %d bytes are used", pool.Used())
	}
}

func TestCache_ShrinksByItsLargestConsumers(t *testing.T) {
	pool := memory.NewPool(100 * partitionBytes)
	c := New(10, counting())
	c.UseMemory(pool)
	small, large, follower := c.add(&session{}, 2, 0), c.add(&session{}, 50, 0), c.add(&session{privileged: true}, 60, 0)
	pool.SetLimit(2 * partitionBytes)
	c.shrink()
	if c.find(small) == nil || c.find(large) != nil || c.find(follower) == nil {
		t.Errorf("%+v is left", c.Stats())
	}
}
