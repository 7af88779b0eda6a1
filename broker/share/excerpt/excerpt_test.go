package excerpt

import (
	"fmt"
	"testing"

	"sluice/broker/share/delivery"
	"sluice/protocol/compress"
	"sluice/protocol/record"
)

// compacted returns a batch of the offsets 10 to 19 without 13 and 19.
func compacted(t testing.TB, codec compress.Codec, valueBytes int) record.Batch {
	builder := record.NewBuilder(record.BuilderOptions{Codec: codec, BaseOffset: 10})
	for i := range int64(10) {
		builder.Add(record.Record{TimestampMs: 10 + i, Key: fmt.Append(nil, 10+i), Value: make([]byte, valueBytes)})
	}
	b, err := builder.Build()
	if err == nil {
		b, _, err = new(record.Filter).Apply(nil, b, record.Retention{Keep: func(v record.View) bool { return v.Offset != 13 && v.Offset != 19 }})
	}
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func grants() []delivery.Grant {
	return []delivery.Grant{{First: 9, Last: 14, Deliveries: 1}, {First: 18, Last: 20, Deliveries: 2}}
}

func TestWriter(t *testing.T) {
	for codec := compress.None; codec <= compress.Zstd; codec++ {
		for maxBytes, want := range map[int]string{
			1:    "[10] [{{10 10} 1}] [{{9 9} 1}] [{{11 14} 1} {{18 20} 2}]",
			1000: "[10 11 12 14 18] [{{10 12} 1} {{14 14} 1} {{18 18} 2}] [{{9 9} 1} {{13 13} 1} {{19 19} 2}] [{{20 20} 2}]",
		} {
			s, err := Open(compacted(t, codec, 1))
			if err != nil {
				t.Fatal(err)
			}
			w := Writer{MaxBytes: maxBytes, AtLeastOne: true, Pending: grants()}
			w.Add(s)
			b, _, err := record.Split(w.Batches)
			if err != nil || !b.ValidCRC() || b.LastOffset() != 19 {
				t.Fatalf("%v: invalid excerpt: %v", codec, err)
			}
			var offsets []int64
			for r, err := range b.Records(0) {
				if offsets = append(offsets, r.Offset); err != nil || r.TimestampMs != r.Offset || string(r.Key) != fmt.Sprint(r.Offset) {
					t.Fatalf("%v: %+v, %v", codec, r, err)
				}
			}
			if got := fmt.Sprint(offsets, w.Sent, w.Gone, w.Pending); got != want {
				t.Errorf("%v: %s, want %s", codec, got, want)
			}
		}
	}
}

func TestWriter_SendsAHugeBatchWhole(t *testing.T) {
	b := compacted(t, compress.Zstd, maxPlainBytes/7)
	s, err := Open(b)
	if w := (Writer{AtLeastOne: true, Pending: grants()}); err != nil || !w.Add(s) || string(w.Batches) != string(b) {
		t.Fatalf("sent %d of %d bytes: %v", len(w.Batches), len(b), err)
	}
}

func TestCache_EvictsTheLeastRecentlyUsed(t *testing.T) {
	var c Cache
	s := &Source{plain: make([]byte, maxCacheBytes/2)}
	c.Put(1, s)
	c.Put(2, s)
	c.Get(1, 0)
	c.Put(3, s)
	if c.Get(1, 0) == nil || c.Get(2, 0) != nil || c.Get(3, 1) != nil {
		t.Errorf("the cache holds %d sources", len(c.entries))
	}
}

func FuzzOpen(f *testing.F) {
	f.Add([]byte(compacted(f, compress.None, 1)))
	f.Fuzz(func(t *testing.T, data []byte) {
		b, _, err := record.Split(data)
		if err != nil {
			return
		}
		b.SetBaseOffset(10)
		if s, err := Open(b); err == nil {
			w := Writer{MaxBytes: 100, Pending: grants()}
			if w.Add(s); len(w.Batches) > w.MaxBytes {
				t.Errorf("wrote %d bytes", len(w.Batches))
			}
		}
	})
}
