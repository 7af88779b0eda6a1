package call

import (
	"context"
	"net/http"

	"sluice/broker/web"
)

// A call that reads records holds several copies of a fetch, so few run at a time. Downloads have their own
// limit, because they last as long as their clients like.
const (
	maxExports = 8
	maxReads   = 8
)

// Enter waits up to RequestTimeout for a place among running, and returns the function that frees it.
func Enter(ctx context.Context, running chan struct{}) (leave func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, RequestTimeout)
	defer cancel()
	select {
	case running <- struct{}{}:
		return func() { <-running }, nil
	case <-ctx.Done():
		return nil, web.Errorf(http.StatusTooManyRequests, "%d such requests are already reading records; try again later", cap(running))
	}
}
