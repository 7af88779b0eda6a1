package group

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"unsafe"
)

// A node with 256 MiB must have room for a million offsets.
func TestOffsetStore_MemoryOfAnOffset(t *testing.T) {
	if size := unsafe.Sizeof(committedOffset{}); size > 48 {
		t.Errorf("an offset takes %d bytes", size)
	}
	s := newOffsetStore(nil)
	for _, d := range []offsetDetails{{}, {metadata: "m"}, {metadata: "m", expiresAtMs: 1}, {metadata: "m", expiresAtMs: 1, topicID: idA}} {
		if first, second := s.share(d), s.share(d); first != second || *first != d {
			t.Errorf("%+v became %+v at %p and %p", d, *first, first, second)
		}
	}
}

// More objects make each garbage collection longer, and more bytes make a small node collect more often.
func TestOffsetStore_KeepsNoObjectForAnOffset(t *testing.T) {
	const groups, partitions = 1000, 100
	live := func() (m runtime.MemStats) {
		runtime.GC()
		runtime.ReadMemStats(&m)
		return m
	}
	topics := &Topics{ByName: func(string) (TopicLayout, bool) { return TopicLayout{Partitions: partitions}, true }}
	s, before := newOffsetStore(func() *Topics { return topics }), live()
	for group := range groups {
		id := fmt.Sprint(group)
		for partition := range int32(partitions) {
			s.put(id, topicA, partition, committedOffset{offsetDetails: s.share(offsetDetails{})})
		}
	}
	after := live()
	objects, bytes := (int(after.HeapObjects)-int(before.HeapObjects))/groups, (int(after.HeapAlloc)-int(before.HeapAlloc))/s.count
	if objects > 10 || bytes > 62 {
		t.Errorf("a group takes %d objects, and an offset %d bytes", objects, bytes)
	}
	runtime.KeepAlive(&s)
}

func TestByPartition_Model(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	var b byPartition
	want := map[int32]int64{}
	for offset := range int64(2000) {
		partition := random.Int32N(50)
		if random.IntN(3) == 0 {
			b.remove(partition)
			delete(want, partition)
		} else {
			b.put(partition, committedOffset{offset: offset}, func() int { return random.IntN(50) })
			want[partition] = offset
		}
		var order []int32
		for partition, c := range b.all() {
			order = append(order, partition)
			if c != b.get(partition) || c.offset != want[partition] {
				t.Fatalf("partition %d has offset %d, want %d", partition, c.offset, want[partition])
			}
		}
		if !slices.Equal(order, slices.Sorted(maps.Keys(want))) || b.get(50) != nil {
			t.Fatalf("the partitions are %v, want those of %v", order, want)
		}
	}
}

func TestByPartition_RemovingTheFirstMovesNothing(t *testing.T) {
	b := &byPartition{partitions: []int32{0, 1}, offsets: make([]committedOffset, 2)}
	second := b.get(1)
	b.remove(0)
	if b.get(1) != second {
		t.Error("the second offset has moved")
	}
}
