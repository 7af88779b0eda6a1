package batchscan

import (
	"bytes"
	"slices"
	"testing"

	"sluice/protocol/record"
)

const testEpoch = 5

func build(t testing.TB, offset int64, value []byte) []byte {
	o := record.Unattributed()
	o.BaseOffset, o.LeaderEpoch = offset, testEpoch
	b, err := record.NewBuilder(o).Add(record.Record{Value: value}, record.Record{}).Build()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// fiveBatches holds offsets 100 to 109. Batches have 128 bytes, so that a flipped length can point
// at a later batch.
func fiveBatches(t testing.TB) (file []byte) {
	for i := range int64(5) {
		file = append(file, build(t, 100+2*i, make([]byte, 53))...)
	}
	return file
}

func scan(t testing.TB, s *Scanner, file []byte, compacted bool) (valid []Batch, damage []Damage) {
	damage, err := s.Scan(Input{
		File: bytes.NewReader(file), Size: int64(len(file)), FirstOffset: 100, EndOffset: 110, Compacted: compacted,
		EpochAt: func(int64) record.LeaderEpoch { return testEpoch }, EpochBefore: testEpoch, EpochAfter: testEpoch,
	}, func(b Batch) bool {
		valid = append(valid, b)
		return true
	})
	if err != nil {
		t.Fatal(err)
	}
	return valid, damage
}

// countingFile counts the bytes that are read.
type countingFile struct {
	*bytes.Reader
	bytes int
}

func (f *countingFile) ReadAt(b []byte, position int64) (int, error) {
	f.bytes += len(b)
	return f.Reader.ReadAt(b, position)
}

func intact(t *testing.T, s *Scanner, file []byte, until int64) (end int64, reason string, bytesRead int) {
	f := &countingFile{Reader: bytes.NewReader(file)}
	last, reason, err := s.Intact(Input{
		File: f, Size: int64(len(file)), FirstOffset: 100, EndOffset: 110, Compacted: true,
		EpochAt: func(int64) record.LeaderEpoch { return testEpoch }, EpochBefore: testEpoch, EpochAfter: testEpoch,
	}, until)
	if err != nil {
		t.Fatal(err)
	}
	return last.EndPosition, reason, f.bytes
}

func TestIntact_EndsAtTheBatchOfAnyFlippedBit(t *testing.T) {
	var s Scanner
	original := fiveBatches(t)
	for bit := range int64(8 * len(original)) {
		file := slices.Clone(original)
		file[bit/8] ^= 1 << (bit % 8)
		for _, until := range []int64{1, 128, 300, 640} {
			want := min(bit/8/128, (until+127)/128) * 128
			if end, reason, _ := intact(t, &s, file, until); end != want || end < until && reason == "" {
				t.Fatalf("bit %d of byte %d, until %d: ends at %d (%q), want %d", bit%8, bit/8, until, end, reason, want)
			}
		}
	}
}

func TestIntact_ReadsOnlyTheHeaderOfTheNextBatch(t *testing.T) {
	for _, until := range []int64{130, 256} {
		if _, _, read := intact(t, new(Scanner), fiveBatches(t), until); read != 256+record.HeaderBytes {
			t.Errorf("until %d: read %d bytes", until, read)
		}
	}
}

func TestScan_EveryFlippedBitCondemnsOnlyItsBatch(t *testing.T) {
	var s Scanner
	original := fiveBatches(t)
	for bit := range int64(8 * len(original)) {
		file := slices.Clone(original)
		file[bit/8] ^= 1 << (bit % 8)
		i := bit / 8 / 128
		_, damage := scan(t, &s, file, false)
		if len(damage) != 1 || damage[0] != (Damage{128 * i, 128 * (i + 1), 100 + 2*i, 102 + 2*i, damage[0].Reason}) {
			t.Fatalf("bit %d of byte %d: %+v", bit%8, bit/8, damage)
		}
		restored := RestoreHeader(file[128*i:128*(i+1)], damage[0], testEpoch)
		if outsideCRC := bit/8%128 < crcAt; restored != outsideCRC || restored && !bytes.Equal(file, original) {
			t.Fatalf("byte %d: restored = %v", bit/8, restored)
		}
	}
}

func TestScan_EveryTruncation(t *testing.T) {
	var s Scanner
	file := fiveBatches(t)
	for size := range int64(len(file)) {
		_, damage := scan(t, &s, file[:size], false)
		if len(damage) != 1 || damage[0] != (Damage{size / 128 * 128, size, 100 + size/128*2, 110, damage[0].Reason}) {
			t.Fatalf("%d bytes: %+v", size, damage)
		}
		if _, damage := scan(t, &s, file[:size], true); (len(damage) == 0) != (size%128 == 0) {
			t.Fatalf("%d bytes, compacted: %+v", size, damage)
		}
	}
}

func TestScan_IgnoresBatchesInsideValues(t *testing.T) {
	outer := build(t, 100, append(fiveBatches(t), make([]byte, 2*bufferBytes)...))
	for _, at := range []int{lengthAt, lengthAt + 3, magicAt, crcAt, len(outer) - 1} {
		file := slices.Concat(outer, fiveBatches(t)[128:])
		file[at] ^= 0x10
		if valid, damage := scan(t, new(Scanner), file, false); len(valid) != 4 || valid[0].Position != int64(len(outer)) {
			t.Errorf("byte %d: valid %+v, damage %+v", at, valid, damage)
		}
	}
}

func TestPlaceholder_CompletesASegment(t *testing.T) {
	p := Placeholder(109, testEpoch)
	if _, damage := scan(t, new(Scanner), p, false); len(damage) > 0 || p.Count() != 0 || p.HasProducerID() {
		t.Errorf("damage %+v in %x", damage, p)
	}
}

func FuzzScan(f *testing.F) {
	f.Add(fiveBatches(f), false)
	f.Add(fiveBatches(f)[70:600], true)
	f.Fuzz(func(t *testing.T, file []byte, compacted bool) {
		valid, damage := scan(t, new(Scanner), file, compacted)
		covered, next := int64(0), int64(100)
		for _, b := range valid {
			if b.BaseOffset < next || !record.Batch(file[b.Position:b.EndPosition]).ValidCRC() {
				t.Fatalf("accepted %+v", b)
			}
			covered, next = covered+b.EndPosition-b.Position, b.NextOffset
		}
		for _, d := range damage {
			covered += d.Bytes()
		}
		if covered != int64(len(file)) {
			t.Fatalf("%d of %d bytes accounted for", covered, len(file))
		}
	})
}
