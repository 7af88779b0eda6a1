package messageset

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"sluice/protocol/compress"
	"sluice/protocol/record"
)

var codecs = []compress.Codec{compress.None, compress.Gzip, compress.Snappy, compress.Lz4}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func entry(format Format, codec compress.Codec, value []byte) []byte {
	m := message{format: format, codec: codec,
		Value: must(compress.Compress(nil, codec, compress.DefaultLevel, value))}
	return m.appendTo(nil)
}

func batchOf(options record.BuilderOptions, records ...record.Record) record.Batch {
	return must(record.NewBuilder(options).Add(records...).Build())
}

func (e *Encoder) addBytes(log []byte) error { return e.AddFrom(bytes.NewReader(log), int64(len(log))) }

func kindOf(err error) record.Kind {
	if invalid, ok := errors.AsType[*record.Invalid](err); ok {
		return invalid.Kind
	}
	return 0
}

// A consumer with any fetch limit reads every record once, and both conversions preserve it.
func TestRoundTrip(t *testing.T) {
	nullable := rapid.OneOf(rapid.Just[[]byte](nil), rapid.SliceOfN(rapid.Byte(), 0, 100))
	rapid.Check(t, func(t *rapid.T) {
		format := rapid.SampledFrom([]Format{V0, V1}).Draw(t, "format")
		var log []byte
		var want, got []record.Record
		var end int64
		for range rapid.IntRange(1, 5).Draw(t, "batches") {
			end += rapid.Int64Range(0, 2).Draw(t, "gap")
			options := record.BuilderOptions{
				BaseOffset: end, Codec: rapid.SampledFrom(codecs).Draw(t, "codec"), Control: rapid.IntRange(0, 3).Draw(t, "kind") == 3,
			}
			builder := record.NewBuilder(options)
			for range rapid.IntRange(1, 8).Draw(t, "records") {
				r := record.Record{
					Offset: end, TimestampMs: rapid.Int64Range(0, 1<<42).Draw(t, "timestamp"),
					Key: nullable.Draw(t, "key"), Value: nullable.Draw(t, "value"), Headers: []record.Header{{Key: "h"}},
				}
				builder.Add(r)
				end++
				if r.Headers = nil; format == V0 {
					r.TimestampMs = record.NoTimestamp
				}
				if !options.Control {
					want = append(want, r)
				}
			}
			log = append(log, must(builder.Build())...)
		}
		for next := int64(0); next < end; {
			e := Encoder{Format: format, Next: next, MaxBytes: rapid.IntRange(0, 2000).Draw(t, "limit"), AtLeastOne: true}
			if err := e.addBytes(log); err != nil || e.Next <= next {
				t.Fatalf("no progress at offset %d: %v", next, err)
			}
			set := e.Bytes()
			if len(set) > e.MaxBytes && record.SizeOf(set) != int64(len(set)) {
				t.Fatalf("several messages in %d bytes exceed the limit", len(set))
			}
			for next = e.Next; len(set) > 0; set = set[record.SizeOf(set):] {
				batch := must(ToBatch(set[:record.SizeOf(set)], 1<<20))
				batch.SetBaseOffset(int64(binary.BigEndian.Uint64(set)) - int64(batch.LastOffsetDelta()))
				for r, err := range batch.Records(0) {
					got = append(got, must(r, err))
				}
			}
		}
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("got %v, want %v", got, want)
		}
	})
}

func TestToBatch_Rejects(t *testing.T) {
	plain := entry(V1, compress.None, []byte("value"))
	damaged, wrapped := append(bytes.Clone(plain[:len(plain)-1]), '!'), entry(V1, compress.Gzip, plain)
	for name, test := range map[string]struct {
		set  []byte
		want record.Kind
	}{
		"truncated":          {plain[:20], record.KindInvalidRecord},
		"checksum":           {damaged, record.KindCorrupt},
		"inner checksum":     {entry(V1, compress.Gzip, damaged), record.KindCorrupt},
		"negative size":      {slices.Concat(plain, bytes.Repeat([]byte{0xff}, 30)), record.KindCorrupt},
		"inner format":       {entry(V0, compress.Gzip, plain), record.KindInvalidRecord},
		"nested wrappers":    {entry(V1, compress.Gzip, wrapped), record.KindInvalidRecord},
		"two wrappers":       {slices.Concat(wrapped, wrapped), record.KindInvalidRecord},
		"empty wrapper":      {entry(V1, compress.Gzip, nil), record.KindInvalidRecord},
		"large message":      {entry(V1, compress.None, make([]byte, 1<<20)), record.KindTooLarge},
		"large set":          {bytes.Repeat(plain, 100_000), record.KindTooLarge},
		"decompression bomb": {entry(V1, compress.Lz4, make([]byte, MaxDecompressedBytes+1)), record.KindTooLarge},
	} {
		if _, err := ToBatch(test.set, 1<<20); kindOf(err) != test.want {
			t.Errorf("%s: got %v, want kind %d", name, err, test.want)
		}
	}
}

func TestEncoder_StopsAtAnUnconvertibleBatch(t *testing.T) {
	good := batchOf(record.BuilderOptions{}, record.Record{})
	damaged := batchOf(record.BuilderOptions{BaseOffset: 1}, record.Record{Value: []byte("value")})
	damaged[len(damaged)-2]++
	for want, bad := range map[record.Kind]record.Batch{
		record.KindCorrupt:                damaged,
		record.KindUnsupportedCompression: batchOf(record.BuilderOptions{BaseOffset: 1, Codec: compress.Zstd}, record.Record{}),
		record.KindTooLarge: batchOf(record.BuilderOptions{BaseOffset: 1, Codec: compress.Lz4},
			record.Record{Value: make([]byte, MaxDecompressedBytes)}),
	} {
		e := Encoder{MaxBytes: 1 << 20}
		if err := e.addBytes(slices.Concat(good, bad)); kindOf(err) != want || e.Next != 1 || len(e.Bytes()) != minEntryBytes {
			t.Errorf("kind %d: got %v, next offset %d, %d bytes", want, err, e.Next, len(e.Bytes()))
		}
	}
}

func TestEncoder_BeginsAWrapperAfterAGap(t *testing.T) {
	whole := batchOf(record.BuilderOptions{Codec: compress.Gzip}, make([]record.Record, 5)...)
	batch, _, err := new(record.Filter).Apply(nil, whole, record.Retention{Keep: func(v record.View) bool { return v.Offset != 2 }})
	if err != nil {
		t.Fatal(err)
	}
	for format, want := range map[Format][]uint64{V0: {4}, V1: {1, 4}} {
		e := Encoder{Format: format, MaxBytes: 1 << 20}
		err := e.addBytes(batch)
		var wrappers []uint64 // their offsets
		for set := e.Bytes(); len(set) > 0; set = set[12+binary.BigEndian.Uint32(set[8:]):] {
			wrappers = append(wrappers, binary.BigEndian.Uint64(set))
		}
		if err != nil || !slices.Equal(wrappers, want) {
			t.Errorf("format v%d: the wrappers end at %v, want %v; %v", format, wrappers, want, err)
		}
	}
}

func TestEncoder_Lz4HeaderChecksum(t *testing.T) {
	for format, checksum := range map[Format]byte{V0: 0x1a, V1: 0x82} {
		e := Encoder{Format: format, AtLeastOne: true}
		err := e.addBytes(batchOf(record.BuilderOptions{Codec: compress.Lz4}, record.Record{}))
		if err != nil || !bytes.Contains(e.Bytes(), []byte{0x04, 0x22, 0x4d, 0x18, 0x60, 0x40, checksum}) {
			t.Errorf("format v%d: %x, %v", format, e.Bytes(), err)
		}
	}
}

func FuzzToBatch(f *testing.F) {
	for _, format := range []Format{V0, V1} {
		for i, codec := range codecs {
			set := slices.Repeat(entry(format, compress.None, []byte("value")), 2)
			f.Add(set, uint8(i))
			f.Add(entry(format, codec, set), uint8(0))
		}
	}
	f.Fuzz(func(t *testing.T, set []byte, wrap uint8) {
		// Repair the checksums and compress here, so that mutations reach the code behind both.
		set = bytes.Clone(set)
		for b := set; hasEntry(b) && record.SizeOf(b) > magicAt; b = b[record.SizeOf(b):] {
			binary.BigEndian.PutUint32(b[crcAt:], crc32.ChecksumIEEE(b[magicAt:record.SizeOf(b)]))
		}
		if codec := codecs[wrap%4]; codec != compress.None && Is(set) {
			set = entry(Format(set[magicAt]), codec, set)
		}
		batch, err := ToBatch(set, 1<<20)
		if err != nil {
			if kindOf(err) == 0 {
				t.Fatalf("error without a Kafka code: %v", err)
			}
			return
		}
		e := Encoder{Format: Format(set[magicAt]), MaxBytes: 1 << 30}
		if err := e.addBytes(batch); err != nil {
			t.Fatal(err)
		}
		again := must(ToBatch(e.Bytes(), 1<<30))
		if again.Count() != batch.Count() || batch.TimestampType() == record.CreateTime && !bytes.Equal(again, batch) {
			t.Fatalf("round trip changed %x to %x", batch, again)
		}
	})
}
