package record

import (
	"errors"
	"strings"
	"testing"

	"sluice/protocol/compress"
)

// FirstSince agrees with a scan of all records.
func TestFirstSince_AsByRecords(t *testing.T) {
	for codec := compress.None; codec <= compress.Zstd; codec++ {
		for _, appended := range []bool{false, true} {
			builder := NewBuilder(BuilderOptions{ProducerID: NoProducerID, BaseSequence: NoSequence, LeaderEpoch: NoLeaderEpoch, BaseOffset: 1000, Codec: codec})
			for _, timestampMs := range []int64{50, 70, 60, 70, 90, 80} {
				builder.Add(Record{TimestampMs: timestampMs, Key: []byte("key"), Value: []byte(strings.Repeat("value", int(timestampMs*timestampMs)))})
			}
			b, err := builder.Build()
			if err != nil {
				t.Fatal(err)
			}
			if appended {
				b.SetLogAppendTime(75)
			}
			for timestampMs := int64(45); timestampMs < 100; timestampMs += 5 {
				for offset := int64(999); offset <= 1006; offset++ {
					want, has := Record{}, false
					for r, err := range b.Records(0) {
						if err != nil {
							t.Fatal(err)
						}
						if r.TimestampMs >= timestampMs && r.Offset >= offset {
							want, has = r, true
							break
						}
					}
					got, ok, err := b.FirstSince(timestampMs, offset)
					if err != nil || ok != has || got.Offset != want.Offset || got.TimestampMs != want.TimestampMs {
						t.Errorf("%s, appended %v, since %d from %d: %d at %d, %v, %v; want %d at %d", codec, appended, timestampMs, offset,
							got.TimestampMs, got.Offset, ok, err, want.TimestampMs, want.Offset)
					}
				}
			}
		}
	}
}

// A record that decompresses to a huge size is skipped in bounded memory.
func TestFirstSince_LargeRecord_InLittleMemory(t *testing.T) {
	const size = 100 << 20
	b, err := NewBuilder(BuilderOptions{ProducerID: NoProducerID, BaseSequence: NoSequence, Codec: compress.Zstd}).
		Add(Record{TimestampMs: 1, Value: make([]byte, size)}, Record{TimestampMs: 2, Value: []byte("small")}).Build()
	if err != nil {
		t.Fatal(err)
	}
	search := func() {
		if r, ok, err := b.FirstSince(2, 0); !ok || err != nil || r.Offset != 1 {
			t.Errorf("found %+v, %v, %v", r, ok, err)
		}
	}
	search() // fills pools
	if n := allocated(search); n > size/8 {
		t.Errorf("%d bytes allocated to step over %d", n, size)
	}
}

// FirstSince never panics, returns only *Corrupt errors, and agrees with Records on valid input.
func FuzzFirstSince(f *testing.F) {
	addBatches(f, func(b []byte) { f.Add(b, int64(1), int64(1)) })
	f.Fuzz(func(t *testing.T, b []byte, timestampMs, offset int64) {
		batch, _, err := Split(b)
		if err != nil {
			return
		}
		var got Record
		var ok bool
		if n := allocated(func() { got, ok, err = batch.FirstSince(timestampMs, offset) }); n > allowance(len(b)) {
			t.Errorf("%d bytes allocated for %d", n, len(b))
		}
		if err != nil {
			if !errors.As(err, new(*Corrupt)) {
				t.Errorf("%T %v", err, err)
			}
			return
		}
		for r, err := range batch.Records(1 << 20) {
			if err != nil {
				return
			}
			if r.TimestampMs >= timestampMs && r.Offset >= offset {
				if !ok || got.Offset != r.Offset || got.TimestampMs != r.TimestampMs {
					t.Errorf("found %d at %d, %v; want %d at %d", got.TimestampMs, got.Offset, ok, r.TimestampMs, r.Offset)
				}
				return
			}
		}
		if ok {
			t.Errorf("found %d at %d, which is not there", got.TimestampMs, got.Offset)
		}
	})
}
