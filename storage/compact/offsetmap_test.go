package compact

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"unsafe"
)

// The offset map behaves like a Go map, up to its last slot.
func TestOffsetMap_Model(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for _, size := range []struct{ slots, limit int }{{1, 1}, {2, 1}, {3, 3}, {100, 99}, {1000, 900}, {20000, 18000}} {
		m, model := newOffsetMap(size.slots, size.limit), map[string]int64{}
		for offset := int64(0); ; offset++ {
			key := fmt.Sprint(r.IntN(size.slots * 2))
			if !m.put([]byte(key), offset) {
				break
			}
			model[key] = offset
			if m.count != len(model) {
				t.Fatalf("%d keys, want %d", m.count, len(model))
			}
		}
		if m.count != size.limit {
			t.Errorf("%d slots: full with %d keys, want %d", size.slots, m.count, size.limit)
		}
		for k := range size.slots * 2 {
			key := fmt.Sprint(k)
			want, ok := model[key]
			if !ok {
				want = -1
			}
			if got := m.get([]byte(key)); got != want {
				t.Fatalf("%d slots: key %s at %d, want %d", size.slots, key, got, want)
			}
		}
	}
}

func TestOffsetMap_OffsetsFarApart(t *testing.T) {
	const first, last int64 = 1 << 40, 1<<40 + math.MaxUint32 - 1
	m, a, b := newOffsetMap(10, 9), []byte("a"), []byte("b")
	want(t, "put", []bool{m.put(a, first), m.put(b, last), m.put(a, last+1)}, "[true true false]")
	want(t, "offsets", []int64{m.get(a), m.get(b)}, []int64{first, last})
}

func TestMapEntry(t *testing.T) {
	want(t, "size", unsafe.Sizeof(mapEntry{}), entryBytes)
	want(t, "an empty slot holds the hash 0", new(mapEntry).holds(mapEntry{}), false)
}

func TestMapSize(t *testing.T) {
	for _, c := range []struct {
		buffer       int64
		load         float64
		offsets      int64
		slots, limit int
	}{
		{128 << 20, 0.9, 1 << 40, 8388608, 7549747}, // the defaults
		{1 << 40, 0.9, 1 << 40, 134217727, 120795954},
		{1600, 1, 1 << 40, 100, 100},
		{1600, 7, 1 << 40, 100, 100},
		{1600, 0.9, 89, 100, 89},
		{128 << 20, 0.9, 30, 46, 30},
		{128 << 20, 0.9, 0, 1, 0},
		{32, 0.9, 10, 2, 1},
		{32, 0, 10, 2, 1},
		{0, -1, 10, 1, 1},
	} {
		if slots, limit := mapSize(c.buffer, c.load, c.offsets); slots != c.slots || limit != c.limit {
			t.Errorf("%+v: %d slots, limit %d", c, slots, limit)
		}
	}
}

func BenchmarkOffsetMap(b *testing.B) {
	m := newOffsetMap(mapSize(24<<20, 0.9, 1<<40))
	key := make([]byte, 16)
	for i := int64(0); ; i++ {
		binary.LittleEndian.PutUint64(key, uint64(i))
		if !m.put(key, i) {
			break
		}
	}
	b.Run("get", func(b *testing.B) {
		for i := range b.N {
			binary.LittleEndian.PutUint64(key, uint64(i%(2*m.count)))
			m.get(key)
		}
	})
}
