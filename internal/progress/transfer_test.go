package progress

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// trickle moves one piece a second, and then falls silent.
func trickle(move func([]byte) (int, error), pieces, pieceBytes int) {
	for range pieces {
		time.Sleep(time.Second)
		_, _ = move(make([]byte, pieceBytes))
	}
}

func TestReader_OnlyALargeTransferIsProgress(t *testing.T) {
	for pieceBytes, want := range map[int]time.Duration{StepBytes: 109500 * time.Millisecond, 100: 9500 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			began, notified := time.Now(), 0
			ctx, cancel := WithTimeout(Notify(t.Context(), func() { notified++ }), 9500*time.Millisecond)
			defer cancel()
			r, w := io.Pipe()
			go func() { _, _ = io.Copy(io.Discard, Reader(ctx, r)) }()
			ended := make(chan time.Duration, 1)
			go func() { <-ctx.Done(); ended <- time.Since(began) }()
			trickle(w.Write, 100, pieceBytes)
			w.Close()
			synctest.Wait()
			if got := <-ended; got != want || notified != 100*(pieceBytes/StepBytes) {
				t.Errorf("pieces of %d bytes: ended after %v, with %d notifications", pieceBytes, got, notified)
			}
		})
	}
}

func TestConn_DeadlinesCountSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		c, large := Conn(near), make([]byte, 10<<20)
		expect := func(what string, want time.Duration, transfer func() (int, error)) {
			t.Helper()
			began := time.Now()
			_ = c.SetDeadline(began.Add(10 * time.Second))
			if _, err := transfer(); !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(began) != want {
				t.Errorf("%s: %v after %v, want a timeout after %v", what, err, time.Since(began), want)
			}
		}
		go trickle(far.Write, 64, 100)
		expect("a slow read", 74*time.Second, func() (int, error) { return io.ReadFull(c, large) })
		go trickle(far.Read, 64, 2*StepBytes)
		expect("a slow write", 74*time.Second, func() (int, error) { return c.Write(large) })
		go trickle(far.Write, 3, 100)
		time.AfterFunc(3500*time.Millisecond, func() { _ = c.SetReadDeadline(time.Now()) })
		expect("an interrupted read", 3500*time.Millisecond, func() (int, error) { return io.ReadFull(c, large) })
	})
}
