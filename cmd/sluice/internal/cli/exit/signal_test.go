package exit

import (
	"context"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnSignals_CountsAnEchoAsTheSameSignal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		signals := make(chan os.Signal)
		calls := make(chan string, 4)
		go OnSignals(t.Context(), signals, func(os.Signal) { calls <- "stop" }, func() { calls <- "force" })
		for _, step := range []struct {
			pause time.Duration
			want  string
		}{{time.Minute, "stop"}, {0, ""}, {SameSignal, ""}, {time.Millisecond, "force"}} {
			time.Sleep(step.pause)
			signals <- os.Interrupt
			synctest.Wait()
			var got string
			if len(calls) > 0 {
				got = <-calls
			}
			if got != step.want {
				t.Fatalf("a signal after %v more: got %q, want %q", step.pause, got, step.want)
			}
		}
	})
}

func TestOnSignals_EndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	OnSignals(ctx, nil, func(os.Signal) { t.Error("stopped without a signal") }, func() { t.Error("forced without a signal") })
}
