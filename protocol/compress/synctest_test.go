package compress

import (
	"bytes"
	"testing"
	"testing/synctest"
)

// Encoders and decoders are shared by the whole process. One that held a channel created in a
// synctest bubble would crash the next bubble, as zstd did before klauspost/compress 1.21.
func TestCodecs_AreSharedBetweenSynctestBubbles(t *testing.T) {
	roundTrips := func(t *testing.T) {
		for codec := Gzip; codec <= Zstd; codec++ {
			for _, size := range []int{100, zstdWholeBytes + zstdBlockBytes} { // decoded whole, and streamed
				data := bytes.Repeat([]byte{'x'}, size)
				packed, err := Compress(nil, codec, DefaultLevel, data)
				if err != nil {
					t.Fatal(err)
				}
				if got, err := Decompress(nil, codec, packed, size); err != nil || !bytes.Equal(got, data) {
					t.Fatalf("%v, %d bytes: got %d bytes, error %v", codec, size, len(got), err)
				}
			}
		}
	}
	clear(zstdEncoders[:]) // the first bubble must create them, whichever tests ran before
	synctest.Test(t, roundTrips)
	synctest.Test(t, roundTrips)
	for _, name := range []string{"a", "b", "c"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, roundTrips)
		})
	}
	roundTrips(t)
}
