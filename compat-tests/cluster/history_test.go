package cluster

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// A value is what a record holds: which writer wrote it, and as its which-th record to that partition, from 0.
type value struct {
	writer uint8
	number int32
}

func (v value) String() string { return fmt.Sprintf("%d/%d", v.writer, v.number) }

func parseValue(b []byte) (v value, err error) {
	_, err = fmt.Sscanf(string(b), "%d/%d", &v.writer, &v.number)
	return v, err
}

// place is an offset of a partition.
type place struct {
	partition int32
	offset    int64
}

// history is what clients were told: which records were acknowledged at which offsets, and which were read there. It judges while it grows, so that
// a violation is found in the round that made it.
type history struct {
	topic    string        // that its writers write to
	width    int32         // the number of its partitions
	interval time.Duration // between their bursts
	rush     *rush         // shortens the interval of the Go writers
	key      atomic.Value  // a []byte, with which the Go writers make their records larger
	outages  bool          // whether a group may lose its session or a commit, as when all nodes are down

	mu       sync.Mutex
	known    map[int32][]entry          // by partition and offset
	acked    map[lane]int32             // how many records have been acknowledged, without a gap
	early    map[lane]map[int32]bool    // those that were acknowledged before an earlier one
	groups   map[string]map[int32]int64 // how far consumer groups have read: the next offset
	records  int64
	sentAnew int // how many times; see sequence
	problems []string
}

// entry is what is known of an offset.
type entry struct {
	value
	told bool // by an acknowledgement or a read
}

// lane is one writer's records to one partition.
type lane struct {
	writer    uint8
	partition int32
}

func newHistory() *history {
	return &history{
		topic: topic, width: partitions, interval: interval, rush: &rush{},
		known: map[int32][]entry{}, acked: map[lane]int32{}, early: map[lane]map[int32]bool{}, groups: map[string]map[int32]int64{},
	}
}

func (h *history) problem(format string, args ...any) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.problemLocked(format, args...)
}

func (h *history) problemLocked(format string, args ...any) {
	if len(h.problems) < 20 {
		h.problems = append(h.problems, fmt.Sprintf(format, args...))
	}
}

// acknowledged notes that a record was acknowledged, at an offset or, when that is negative, somewhere. A request that takes too long is repeated, and then
// its records may be acknowledged after later ones.
func (h *history) acknowledged(at place, v value) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if at.offset >= 0 {
		h.tell("acknowledged", at, v)
	}
	l := lane{v.writer, at.partition}
	if h.early[l][v.number] || v.number < h.acked[l] {
		h.problemLocked("partition %d: %v was acknowledged twice", at.partition, v)
	}
	if h.early[l] == nil {
		h.early[l] = map[int32]bool{}
	}
	h.early[l][v.number] = true
	for h.early[l][h.acked[l]] {
		delete(h.early[l], h.acked[l])
		h.acked[l]++
	}
	h.records++
}

// read notes that a reader was given a record.
func (h *history) read(at place, v value) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.tell("read", at, v)
}

// tell notes what is at an offset. What was told once stays so for ever: no record vanishes for another one.
func (h *history) tell(how string, at place, v value) {
	entries := h.known[at.partition]
	for int64(len(entries)) <= at.offset {
		entries = append(entries, entry{})
	}
	h.known[at.partition] = entries
	if e := &entries[at.offset]; !e.told {
		*e = entry{value: v, told: true}
	} else if e.value != v {
		h.problemLocked("partition %d: %v was %s at offset %d, where %v had been before", at.partition, v, how, at.offset, e.value)
	}
}

// total is how many records have been acknowledged.
func (h *history) total() int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.records
}

// lanes is how many records of each writer to each partition have been acknowledged.
func (h *history) lanes() map[lane]int32 {
	h.mu.Lock()
	defer h.mu.Unlock()
	lanes := make(map[lane]int32, len(h.acked))
	for l, n := range h.acked {
		lanes[l] = n
	}
	return lanes
}

// found is the violations so far.
func (h *history) found() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return append([]string(nil), h.problems...)
}

// judge compares a partition as it is in the end, from offset 0, with all that was told of it: nothing acknowledged or read is missing, and each
// writer's records are there once, in the order in which it wrote them.
func (h *history) judge(partition int32, log []written) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for offset, e := range h.known[partition] {
		switch {
		case !e.told:
		case offset >= len(log):
			h.problemLocked("partition %d: %v was at offset %d, the log ends at %d", partition, e.value, offset, len(log))
		case log[offset].value != e.value:
			h.problemLocked("partition %d: %v was at offset %d, now there is %v", partition, e.value, offset, log[offset].value)
		}
	}
	var all sequence
	for offset, w := range log {
		if problem := all.add(w); problem != "" {
			h.problemLocked("partition %d, offset %d: %s", partition, offset, problem)
		}
	}
	h.sentAnew += all.sentAnew
	for l, early := range h.early {
		if l.partition == partition && len(early) > 0 {
			h.problemLocked("partition %d: %v was never acknowledged, %d records after it were", partition, value{l.writer, h.acked[l]}, len(early))
		}
		if acked := h.acked[l]; l.partition == partition && all.writers[l.writer].next < acked {
			h.problemLocked("partition %d: writer %d had %d records acknowledged, %d are there", partition, l.writer, acked, all.writers[l.writer].next)
		}
	}
}
