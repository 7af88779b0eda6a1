package batchscan

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"testing"

	"sluice/protocol/record"
)

func prefixOf(file []byte) *Prefix {
	return new(Scanner).Prefix(bytes.NewReader(file), 0, int64(len(file)), 100)
}

func TestPrefix_EndsAtTheBatchOfAFlippedBit(t *testing.T) {
	original := fiveBatches(t)
	for at := int64(256); at < 384; at++ {
		if at-256 < lengthAt || epochAt <= at-256 && at-256 < magicAt {
			continue // only the rest of the log can contradict a base offset or an epoch
		}
		file := slices.Clone(original)
		file[at] ^= 0x40
		p := prefixOf(file)
		for b, _ := p.Next(); b != nil; b, _ = p.Next() {
			if p.Displaced() {
				t.Fatalf("byte %d: the batch at offset %d is displaced", at, b.BaseOffset())
			}
		}
		if p.End() != 256 || p.Err() != nil {
			t.Fatalf("byte %d: ends at %d, %v", at, p.End(), p.Err())
		}
	}
}

func TestPrefix_TellsAGapFromAWrongBaseOffset(t *testing.T) {
	for next, want := range map[int64]bool{102: true, 112: false} {
		p := prefixOf(slices.Concat(build(t, 110, nil), build(t, next, nil)))
		if b, _ := p.Next(); b == nil || p.Displaced() != want {
			t.Errorf("before offset %d: displaced is not %v", next, want)
		}
		if b, _ := p.Next(); (b == nil) != want {
			t.Errorf("the batch at offset %d: got %v", next, b)
		}
	}
}

func TestPrefix_ReturnsAControlBatchWhole(t *testing.T) {
	const controlBit = 0x20
	before := build(t, 100, make([]byte, prefixBufferBytes/2)) // so that a large one lies across the buffer's end
	for valueBytes, accepted := range map[int]bool{10: true, MaxControlBytes * 3 / 4: true, MaxControlBytes: false} {
		control := build(t, 110, bytes.Repeat([]byte{7}, valueBytes))
		control[attributesAt+1] |= controlBit
		setCRC(control)
		p := prefixOf(slices.Concat(before, control, build(t, 112, make([]byte, prefixBufferBytes))))
		p.Next()
		b, _ := p.Next()
		p.Displaced() // which reads on
		if accepted && !bytes.Equal(b, control) || !accepted && b != nil {
			t.Errorf("a value of %d bytes: got %d bytes", valueBytes, len(b))
		}
	}
}

func TestPrefix_KeepsABatchThatEndsWithTheBuffer(t *testing.T) {
	first := build(t, 110, make([]byte, prefixBufferBytes-100))
	p := prefixOf(slices.Concat(first, build(t, 112, make([]byte, 100))))
	b, _ := p.Next()
	if p.Displaced() || b.BaseOffset() != 110 {
		t.Errorf("the batch now has offset %d", b.BaseOffset())
	}
}

// Recovery would truncate the batches that it could not read.
func TestPrefixAndTail_ReportAFailedRead(t *testing.T) {
	var s Scanner
	file := bytes.NewReader(fiveBatches(t))
	p := s.Prefix(file, 0, file.Size()+1, 100)
	if b, _ := p.Next(); b != nil || !errors.Is(p.Err(), io.ErrUnexpectedEOF) {
		t.Errorf("got %v, %v", b, p.Err())
	}
	if _, err := s.Tail(file, 0, file.Size()+1, 100); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("got %v", err)
	}
}

func TestTail(t *testing.T) {
	large, next := build(t, 100, bytes.Repeat([]byte{7}, 2000)), build(t, 102, nil)
	changed := func(from, to int, value byte) []byte {
		return slices.Concat(large[:from], bytes.Repeat([]byte{value}, to-from), large[to:])
	}
	end := int64(len(large))
	for name, test := range map[string]struct {
		file []byte
		want Tail
	}{
		"half a header":            {large[:30], Tail{false, -1, true}},
		"half a batch":             {large[:1000], Tail{false, -1, true}},
		"a wrong byte":             {changed(900, 901, 1), Tail{true, -1, false}},
		"a batch follows":          {slices.Concat(changed(900, 901, 1), next), Tail{true, end, false}},
		"an unwritten sector":      {slices.Concat(changed(512, 1024, 0), next), Tail{true, end, true}},
		"zeros across two sectors": {slices.Concat(changed(600, 1112, 0), next), Tail{true, end, false}},
		"a batch between garbage":  {slices.Concat(changed(0, 100, 9), next, large[:30]), Tail{false, end, false}},
		"an older batch follows":   {slices.Concat(changed(0, 100, 9), build(t, 98, nil)), Tail{false, -1, true}},
	} {
		got, err := new(Scanner).Tail(bytes.NewReader(test.file), 0, int64(len(test.file)), 100)
		if got != test.want || err != nil {
			t.Errorf("%s: %+v, %v; want %+v", name, got, err, test.want)
		}
	}
}

func TestTail_FindsAHeaderAtTheEndOfTheBuffer(t *testing.T) {
	var s Scanner
	for at := bufferBytes - 2*record.HeaderBytes; at < bufferBytes+2; at++ {
		file := slices.Concat(make([]byte, at), build(t, 100, nil))
		if got, err := s.Tail(bytes.NewReader(file), 0, int64(len(file)), 100); got.NextHeader != int64(at) || err != nil {
			t.Fatalf("%+v, %v; want position %d", got, err, at)
		}
	}
}

func TestTail_ReadsLittleOfAFileOfFalseHeaders(t *testing.T) {
	const size = 4 << 20
	header := build(t, 100, nil)[:record.HeaderBytes]
	binary.BigEndian.PutUint32(header[lengthAt:], size/2)
	f := &countingFile{Reader: bytes.NewReader(bytes.Repeat(header, size/record.HeaderBytes))}
	if _, err := new(Scanner).Tail(f, 0, f.Size(), 100); err != nil || f.bytes > 8*size {
		t.Errorf("%d bytes read, %v", f.bytes, err)
	}
}
