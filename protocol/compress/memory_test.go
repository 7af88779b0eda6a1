package compress

import (
	"bytes"
	"errors"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"sluice/internal/memory"
)

func packZeros(t *testing.T, c Codec, size int) []byte {
	t.Helper()
	packed, err := Compress(nil, c, DefaultLevel, make([]byte, size))
	if err != nil {
		t.Fatal(err)
	}
	return packed
}

// fillShare leaves no room for a reservation until the result is called.
func fillShare() (free func()) {
	pool := memory.DecompressionPool()
	pool.Charge(pool.Limit())
	return func() { pool.Release(pool.Limit()) }
}

func TestNeed_CoversTheOutputOfEveryCodec(t *testing.T) {
	for codec := Gzip; codec <= Zstd; codec++ {
		for _, size := range []int{1, 100 << 10, 1 << 20, zstdWholeBytes + 1} {
			packed := packZeros(t, codec, size)
			n := needOf(codec, packed)
			if n.outputBytes < int64(size) || n.outputBytes > int64(size)+zstdBlockBytes {
				t.Errorf("%v, %d bytes: %+v", codec, size, n)
			}
			for cut := range min(len(packed), 64) {
				if n := needOf(codec, packed[:cut]); n.outputBytes < 0 || n.decoderBytes < 0 {
					t.Errorf("%v, cut at %d: %+v", codec, cut, n)
				}
			}
		}
	}
}

func TestDecompression_WaitsForItsShareUnlessItIsSmall(t *testing.T) {
	const size = 1 << 20
	pool := memory.DecompressionPool()
	closing := func(s *Stream, err error) error {
		if err == nil {
			s.Close()
		}
		return err
	}
	for name, decode := range map[string]func(Codec, []byte) error{
		"stream": func(c Codec, src []byte) error { return closing(OpenStream(c, src, size)) },
		"kept":   func(c Codec, src []byte) error { return closing(OpenKeptStream(c, src, size)) },
		"whole": func(c Codec, src []byte) error {
			_, err := Decompress(nil, c, src, size)
			return err
		},
		"buffer": func(c Codec, src []byte) error {
			b := BorrowBuffer()
			defer b.Release()
			return b.Decompress(c, src, size)
		},
	} {
		for codec := Gzip; codec <= Zstd; codec++ {
			small, large := packZeros(t, codec, 16<<10), packZeros(t, codec, size)
			free := fillShare()
			done := make(chan error)
			go func() { done <- decode(codec, large) }()
			for pool.Waiting() == 0 {
				runtime.Gosched()
			}
			if err := decode(codec, small); err != nil {
				t.Errorf("%s, %v: %v", name, codec, err)
			}
			free()
			if err := <-done; err != nil || pool.Used() != 0 {
				t.Errorf("%s, %v: error %v, and %d bytes stay reserved", name, codec, err, pool.Used())
			}
		}
	}
}

func TestDecompression_OneWaiterOverdrawsAStalledShare(t *testing.T) {
	pool := memory.DecompressionPool()
	defer fillShare()()
	var waiters [2]*waiter
	for i := range waiters {
		w := &waiter{pool: pool, bytes: 1}
		w.asleep.Lock()
		w.claim = pool.Claim(1, w.wake)
		waiters[i] = w
	}
	seen := progress.Load()
	if !waiters[0].overdrawIfStalled(seen) || waiters[1].overdrawIfStalled(seen) {
		t.Error("not exactly the first waiter overdraws")
	}
	synctest.Test(t, func(*testing.T) {
		waiters[1].watchForStall()
		<-time.After(2 * stallPatience)
	})
	if !waiters[1].awake.Load() || pool.Used() != pool.Limit()+2 {
		t.Errorf("after another stall, %d bytes are overdrawn", pool.Used()-pool.Limit())
	}
	release(2)
}

func TestBuffer_HoldsItsMemoryUntilReleased(t *testing.T) {
	pool := memory.DecompressionPool()
	for _, test := range []struct {
		size, max int
		err       error
	}{
		{largeBytes, 1 << 30, nil}, {largeBytes + 1, 1 << 30, nil},
		{largeBytes + 1, largeBytes, ErrTooLarge}, {largeBytes + 2, largeBytes + 1, ErrTooLarge},
	} {
		b := BorrowBuffer()
		err := b.Decompress(Gzip, packZeros(t, Gzip, test.size), test.max)
		if !errors.Is(err, test.err) || err == nil && (!bytes.Equal(b.B, make([]byte, test.size)) || pool.Used() < int64(test.size)) {
			t.Errorf("%+v: %d bytes, of which %d are reserved: %v", test, len(b.B), pool.Used(), err)
		}
		b.Release()
		if pool.Used() != 0 {
			t.Fatalf("%+v: %d bytes stay reserved", test, pool.Used())
		}
	}
}
