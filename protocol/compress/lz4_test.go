package compress

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/pierrec/lz4/v4"
)

// A frame that allows blocks of 4 MiB gets room for its real output, at any ratio.
func TestLz4_RoomFollowsTheOutput(t *testing.T) {
	noise := make([]byte, 20<<10)
	if _, err := rand.NewChaCha8([32]byte{1}).Read(noise); err != nil {
		t.Fatal(err)
	}
	for _, zeros := range []int{1 << 10, 100 << 10, 500 << 10, 4 << 20} {
		want := append(bytes.Clone(noise), make([]byte, zeros)...)
		var packed bytes.Buffer
		w := lz4.NewWriter(&packed)
		_, err := w.Write(want) // its default block size is 4 MiB
		if err := errors.Join(err, w.Close()); err != nil {
			t.Fatal(err)
		}
		got, err := Decompress(nil, Lz4, packed.Bytes(), len(want))
		if err != nil || !bytes.Equal(got, want) || cap(got) > 6*len(want) {
			t.Errorf("%d of %d bytes, in room for %d: %v", len(got), len(want), cap(got), err)
		}
	}
}
