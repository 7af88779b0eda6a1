package compress

import (
	"bytes"
	"testing"
)

// Only one large buffer exists at a time.
func TestBuffer_LargeOnesTakeTurns(t *testing.T) {
	for _, test := range []struct {
		size, max int
		err       error
		alone     bool
	}{
		{largeBytes, 1 << 30, nil, false}, {largeBytes + 1, 1 << 30, nil, true}, {largeBytes + 1, largeBytes, ErrTooLarge, false},
		{largeBytes + 2, largeBytes + 1, ErrTooLarge, false},
	} {
		in := make([]byte, test.size)
		packed, err := Compress(nil, Gzip, 0, in)
		if err != nil {
			t.Fatal(err)
		}
		b := BorrowBuffer()
		if err := b.Decompress(Gzip, packed, test.max); err != test.err || err == nil && !bytes.Equal(b.B, in) {
			t.Errorf("%+v: %d bytes, %v", test, len(b.B), err)
		}
		free := largeMu.TryLock()
		if free {
			largeMu.Unlock()
		}
		if free == test.alone {
			t.Errorf("%+v: another one may hold as much: %v", test, free)
		}
		b.Release()
		if !largeMu.TryLock() {
			t.Fatalf("%+v: the turn was not given back", test)
		}
		largeMu.Unlock()
	}
}

// A buffer allocates about its final size, and little if the output exceeds the limit.
func TestBuffer_LargeOnesTakeNoMore(t *testing.T) {
	if underRaceDetector {
		t.Skip("allocations are not counted under the race detector")
	}
	const size, others = 48 << 20, 6 * largeBytes // the first attempt is discarded
	for codec := Gzip; codec <= Zstd; codec++ {
		packed, err := Compress(nil, codec, 0, make([]byte, size))
		if err != nil {
			t.Fatal(err)
		}
		for _, test := range []struct {
			max  int
			err  error
			most uint64
		}{{size, nil, size + others}, {size - 1, ErrTooLarge, others}} {
			b := BorrowBuffer()
			if n := allocated(func() { err = b.Decompress(codec, packed, test.max) }); err != test.err || n > test.most {
				t.Errorf("%v, at most %d bytes: %d allocated, %v", codec, test.max, n, err)
			}
			b.Release()
		}
	}
}
