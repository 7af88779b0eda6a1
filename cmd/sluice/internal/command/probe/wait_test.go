package probe

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
)

// TestUntilReady_SaysWhatWasFound: that nobody listens, and not that the last attempt had no time left to find it out.
func TestUntilReady_SaysWhatWasFound(t *testing.T) {
	refused := errors.New("refused")
	for _, test := range []struct {
		whole int // attempts that come to their end
		want  error
	}{{2, refused}, {0, context.DeadlineExceeded}} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 2*between+between/2)
			defer cancel()
			attempts := 0
			err := untilReady(ctx, func() error {
				if attempts++; attempts <= test.whole {
					return refused
				}
				<-ctx.Done()
				return ctx.Err()
			})
			if err != test.want || attempts != test.whole+1 {
				t.Errorf("%v after %d attempts, want %v", err, attempts, test.want)
			}
		})
	}
}
