package exit

import (
	"context"
	"os"
	"time"
)

// SameSignal is how close together signals count as one: a shell, a supervisor or timeout(1) may
// send one to the process and again to its group.
const SameSignal = 500 * time.Millisecond

// OnSignals calls stop at the first signal and force at the second. It returns after that, or when
// ctx is done.
func OnSignals(ctx context.Context, signals <-chan os.Signal, stop func(os.Signal), force func()) {
	var first time.Time // zero until the first signal
	for {
		select {
		case <-ctx.Done():
			return
		case received := <-signals:
			if first.IsZero() {
				first = time.Now()
				stop(received)
			} else if time.Since(first) > SameSignal {
				force()
				return
			}
		}
	}
}
