package compress

import (
	"testing"
)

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
