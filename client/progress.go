package client

import (
	"context"
	"time"

	"sluice/internal/progress"
)

// WithProgressTimeout is context.WithTimeoutCause for work that grows with the cluster: each call of
// Progressed starts the timeout again.
func WithProgressTimeout(parent context.Context, timeout time.Duration, cause error) (context.Context, context.CancelFunc) {
	return progress.WithTimeoutCause(parent, timeout, cause)
}

// Progressed reports that one of a finite list of items is done. A loop that waits or retries must
// not call it, or it would never time out.
func Progressed(ctx context.Context) { progress.Made(ctx) }

// WithHalfTheTime returns a context that ends halfway to the deadline, if there is one.
func WithHalfTheTime(ctx context.Context) (context.Context, context.CancelFunc) {
	if deadline, has := ctx.Deadline(); has {
		return context.WithTimeout(ctx, time.Until(deadline)/2)
	}
	return context.WithCancel(ctx)
}
