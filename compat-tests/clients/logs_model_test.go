package clients

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
	batches "sluice/protocol/record"
)

// A storedLog is what one broker has of a randomLog.
type storedLog struct {
	*randomLog
	broker     *logBroker
	start, end int64
	batches    []batches.Batch
	offsets    []int64 // of the records, ascending
	middles    []int64 // random offsets at which reads begin, one for each isolation level and fetch size
}

// readStored reads every batch, as a replica would, and checks the records against the model. Which
// superseded records are left is the cleaner's choice, so the model takes that from here.
func readStored(t *testing.T, b *logBroker, l *randomLog) *storedLog {
	conn := sluicetest.Dial(t, b.Address)
	s := &storedLog{randomLog: l, broker: b, start: listOffset(conn, l.topic, earliest), end: l.end}
	for next := s.start; next < s.end; next = s.batches[len(s.batches)-1].NextOffset() {
		s.batches = append(s.batches, fetchBatch(t, conn, l.topic, next))
	}
	for _, batch := range s.batches {
		for r, err := range batch.Records(0) {
			check(t, err)
			if batch.IsControl() || r.Offset < s.start {
				continue
			}
			if w := l.written[r.Offset]; w == nil || w.key != string(r.Key) || max(w.bytes, 0) != len(r.Value) {
				t.Fatalf("%v has the key %s at %d, but the model has %+v", s, r.Key, r.Offset, w)
			}
			s.offsets = append(s.offsets, r.Offset)
		}
	}
	for range 4 {
		s.middles = append(s.middles, s.start+l.random.Int64N(s.end-s.start))
	}
	for _, offset := range l.newestValues() {
		if offset >= s.start && !slices.Contains(s.offsets, offset) {
			t.Fatalf("%v lacks the newest value of a key, at %d", s, offset)
		}
	}
	return s
}

func (s *storedLog) String() string { return s.topic + " on the " + s.broker.name }

// fetchBatch returns the first batch that ends after an offset.
func fetchBatch(t *testing.T, conn *sluicetest.Raw, topic string, offset int64) batches.Batch {
	q := newFetch(topic, offset, 1)
	answer := sluicetest.Ask[*kmsg.FetchResponse](conn, q, 12).Topics[0].Partitions[0]
	batch, _, err := batches.Split(answer.RecordBatches)
	if err != nil {
		t.Fatalf("%s at %d: %v; the partition's error is %v", topic, offset, err, kerr.ErrorForCode(answer.ErrorCode))
	}
	return batch
}

// newestValues returns the offsets of the records that no compaction may remove.
func (l *randomLog) newestValues() []int64 {
	newest := map[string]int64{}
	for _, offset := range slices.Sorted(maps.Keys(l.written)) {
		switch r := l.written[offset]; {
		case r.aborted:
		case r.bytes < 0:
			delete(newest, r.key)
		default:
			newest[r.key] = offset
		}
	}
	return slices.Collect(maps.Values(newest))
}

// want returns what a consumer must print from an offset on, and the offset of the last of it, or -1.
func (s *storedLog) want(start int64, withAborted bool) (records []string, last int64) {
	last = -1
	for _, offset := range s.offsets {
		if r := s.written[offset]; offset >= start && (withAborted || !r.aborted) {
			records = append(records, fmt.Sprintf("%d:%s:%d", offset, r.key, r.bytes))
			last = offset
		}
	}
	return records, last
}

// layout has a letter for each batch: r has records, a has aborted ones and m is a marker. E is an empty
// batch, and M an empty marker.
func (s *storedLog) layout() string {
	letters := make([]byte, len(s.batches))
	for i, b := range s.batches {
		switch {
		case b.IsControl() && b.Count() == 0:
			letters[i] = 'M'
		case b.IsControl():
			letters[i] = 'm'
		case b.Count() == 0:
			letters[i] = 'E'
		case s.written[b.BaseOffset()].aborted:
			letters[i] = 'a'
		default:
			letters[i] = 'r'
		}
	}
	return string(letters)
}

// hasNestedAborts reports whether an aborted transaction lies within another one, and both have records left.
func (s *storedLog) hasNestedAborts() bool {
	kept := slices.DeleteFunc(slices.Clone(s.aborts), func(a span) bool { return !slices.Contains(s.offsets, a.first) })
	return slices.ContainsFunc(kept, func(outer span) bool {
		return slices.ContainsFunc(kept, func(inner span) bool { return outer.first < inner.first && inner.marker < outer.marker })
	})
}
