package delivery

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"unsafe"

	"sluice/broker/config"
	"sluice/protocol/ext/queuewire"
	"sluice/protocol/record"
)

// The ring agrees with a map while it grows, shrinks and wraps its serials.
func TestDedupIndex(t *testing.T) {
	rng, last := rand.New(rand.NewPCG(1, 1)), map[digest]int64{}
	var s dedupIndex
	s.resize(minDedupSlots)
	s.first, s.next = 1<<31-500, 1<<31-500
	for i, nowMs := 0, int64(1); i < 200_000; i, nowMs = i+1, nowMs+int64(1+i/20_000%2*50) {
		id := digest{rng.Uint64N(3000), rng.Uint64N(3)}
		lost := s.makeRoom(nowMs-5000, true)
		at, link := int64(0), s.find(id)
		if link != nil {
			at = s.at(*link).timestampMs
		}
		s.add(dedupSlot{id: id, timestampMs: nowMs})
		if seen := link != nil; lost || seen != (last[id] > max(0, nowMs-5000)) || seen && at != last[id] {
			t.Fatalf("at %d: seen %v at %d, want %d; lost %v", nowMs, seen, at, last[id], lost)
		}
		last[id] = nowMs
	}
}

func TestDedupIndex_AreBounded(t *testing.T) {
	for mayGrow, size := range map[bool]uint64{true: DedupHorizon, false: minDedupSlots} {
		var s dedupIndex
		for i := range size + 10 {
			if lost := s.makeRoom(-1, mayGrow); lost != (i >= size) {
				t.Fatalf("ID %d of %d: lost %v", i, size, lost)
			}
			s.add(dedupSlot{id: digest{i}})
		}
	}
	if unsafe.Sizeof(block{})+8 > blockBytes || unsafe.Sizeof(entry{}) > entryBytes || unsafe.Sizeof(dedupSlot{})+4 > dedupSlotBytes {
		t.Error("the memory estimate is too low")
	}
}

func TestClassify_ARepeatedDeadLetterIsADuplicate(t *testing.T) {
	policy := NewPolicy(config.Queue{DedupHeader: "id", DedupWindowMs: 1000}, "dead", "dead")
	idOf := func(changed string) digest {
		text := func(name string) []byte { return fmt.Append(nil, name == changed) }
		letter := record.Record{Key: text("key"), Value: text("value")}
		for _, name := range append([]string{"id", queuewire.DeadLetterPrefix + "delivery.count"}, letterOrigin[:]...) {
			letter.Headers = append(letter.Headers, record.Header{Key: name, Value: text(name)})
		}
		item, _ := policy.Classify(0, &letter)
		return item.id
	}
	first := idOf("")
	if first == (digest{}) || first != idOf("id") || first != idOf(queuewire.DeadLetterPrefix+"delivery.count") {
		t.Error("two letters of one record have different IDs, or none")
	}
	for _, changed := range append([]string{"key", "value"}, letterOrigin[:]...) {
		if idOf(changed) == first {
			t.Errorf("a letter with another %s has the same ID", changed)
		}
	}
	policy = NewPolicy(config.Queue{}, "dead", "dead")
	if idOf("") != (digest{}) {
		t.Error("a queue without deduplication identifies letters")
	}
}

func TestDuration(t *testing.T) {
	for text, want := range map[string]int64{"": 7, "0": 0, "15": 15, "-1": 7, "1s": 7, "99999999999999999999999": queuewire.MaxDurationMs} {
		if got := duration([]byte(text), 7); got != want {
			t.Errorf("%q is %d, want %d", text, got, want)
		}
	}
}
