package client

import (
	"context"
	"time"
)

// WithHalfTheTime returns a context that ends halfway to the deadline, if there is one.
func WithHalfTheTime(ctx context.Context) (context.Context, context.CancelFunc) {
	if deadline, has := ctx.Deadline(); has {
		return context.WithTimeout(ctx, time.Until(deadline)/2)
	}
	return context.WithCancel(ctx)
}
