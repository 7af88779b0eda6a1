package pipeline

// The latest record of each key and the last records of several partitions are known only once a whole
// range is read, so these steps hold records in memory.

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/protocol/topicpartition"
)

const (
	// HoldingMemory is the memory of a process whose Latest or Tail is full, if it sets this as the Go
	// runtime's limit. Without that limit, the garbage of the fetches grows as large as the held records.
	HoldingMemory = 1 << 30
	// maxHeldBytes leaves the rest to the fetches and to garbage.
	maxHeldBytes = HoldingMemory * 3 / 4
	// heldEntryBytes is the memory of a record apart from its data, with what sorting it takes at the end.
	heldEntryBytes  = 448
	heldHeaderBytes = 64
)

// ErrTooMuchHeld means that the records of Latest or Tail exceed their memory.
var ErrTooMuchHeld = fmt.Errorf("the records need more than %d MiB of memory", maxHeldBytes>>20)

// A position identifies a record, and orders those of one partition.
type position struct {
	topicpartition.Name
	offset int64
}

func positionOf(r *kgo.Record) position {
	return position{topicpartition.Of(r.Topic, r.Partition), r.Offset}
}

func (p position) compare(other position) int {
	return cmp.Or(p.Compare(other.Name), cmp.Compare(p.offset, other.offset))
}

// Latest keeps the latest record of each key of each topic. The zero value is empty.
type Latest struct {
	byKey   map[keyInPartition]*kgo.Record
	keyless []*kgo.Record // nothing replaces these
	bytes   int           // of both
}

type keyInPartition struct {
	topicpartition.Name
	key string
}

// Add takes each partition's records in their order.
func (l *Latest) Add(r *kgo.Record) error {
	r = cloneRecord(r)
	l.bytes += heldBytes(r)
	if l.byKey == nil {
		l.byKey = map[keyInPartition]*kgo.Record{}
	}
	key := keyInPartition{topicpartition.Of(r.Topic, r.Partition), string(r.Key)}
	if r.Key == nil {
		l.keyless = append(l.keyless, r)
	} else {
		l.bytes -= heldBytes(l.byKey[key])
		l.byKey[key] = r
	}
	if l.bytes > maxHeldBytes {
		return ErrTooMuchHeld
	}
	return nil
}

// Records returns the records by partition and offset, without the keys that a tombstone has deleted. If
// a key is in several partitions, as after a topic has grown, the later timestamp wins.
func (l *Latest) Records() []*kgo.Record {
	winners := map[[2]string]*kgo.Record{}
	for at, r := range l.byKey {
		key := [2]string{at.Topic, at.key}
		if rival := winners[key]; rival == nil || cmp.Or(r.Timestamp.Compare(rival.Timestamp), cmp.Compare(r.Partition, rival.Partition)) > 0 {
			winners[key] = r
		}
	}
	records := slices.DeleteFunc(slices.Collect(maps.Values(winners)), func(r *kgo.Record) bool { return r.Value == nil })
	records = append(records, l.keyless...)
	slices.SortFunc(records, func(a, b *kgo.Record) int { return positionOf(a).compare(positionOf(b)) })
	return records
}

// cloneRecord lets go of the fetch response, which a record's bytes point into.
func cloneRecord(r *kgo.Record) *kgo.Record {
	r = new(*r)
	r.Key = bytes.Clone(r.Key)
	r.Value = bytes.Clone(r.Value)
	r.Headers = slices.Clone(r.Headers)
	for i, h := range r.Headers {
		r.Headers[i].Value = bytes.Clone(h.Value)
	}
	return r
}

func heldBytes(r *kgo.Record) int {
	if r == nil {
		return 0
	}
	size := heldEntryBytes + 2*cap(r.Key) + cap(r.Value) // the capacities include the allocator's rounding
	for _, h := range r.Headers {
		size += heldHeaderBytes + len(h.Key) + cap(h.Value)
	}
	return size
}

// Tail keeps the output of the last Count records of several partitions.
type Tail struct {
	Count int

	partitions map[topicpartition.Name][]tailEntry // each has at most Count entries, by offset
	bytes      int                                 // of all entries
}

type tailEntry struct {
	position
	timestampMs int64
	output      []byte
}

// Add takes each partition's records in their order, and keeps output.
func (t *Tail) Add(r *kgo.Record, output []byte) error {
	if t.partitions == nil {
		t.partitions = map[topicpartition.Name][]tailEntry{}
	}
	at := positionOf(r)
	entries := append(t.partitions[at.Name], tailEntry{at, r.Timestamp.UnixMilli(), output})
	t.bytes += heldEntryBytes + cap(output)
	if len(entries) > t.Count {
		t.bytes -= heldEntryBytes + cap(entries[0].output)
		entries[0] = tailEntry{}
		entries = entries[1:]
	}
	t.partitions[at.Name] = entries
	if t.bytes > maxHeldBytes {
		return ErrTooMuchHeld
	}
	return nil
}

// Outputs merges the partitions by timestamp, and returns the last Count. A partition keeps its order,
// whatever its timestamps are.
func (t *Tail) Outputs() (outputs [][]byte) {
	var all []tailEntry
	for _, entries := range t.partitions {
		// A record ranks no later than those behind it in its partition.
		for i := len(entries) - 2; i >= 0; i-- {
			entries[i].timestampMs = min(entries[i].timestampMs, entries[i+1].timestampMs)
		}
		all = append(all, entries...)
	}
	slices.SortFunc(all, func(a, b tailEntry) int {
		return cmp.Or(cmp.Compare(a.timestampMs, b.timestampMs), a.compare(b.position))
	})
	for _, e := range all[max(len(all)-t.Count, 0):] {
		outputs = append(outputs, e.output)
	}
	return outputs
}
