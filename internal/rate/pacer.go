package rate

import (
	"sync"
	"time"
)

// Pacer spaces transfers so that they average a byte rate. Unlike a Throttle, it does not forget a
// transfer that is larger than its windows allow. The zero value is ready, and safe for concurrent use.
type Pacer struct {
	mu     sync.Mutex
	freeAt time.Duration // when the reserved bytes will have passed
}

// longestPause bounds the effect of a limit that was too low and has been raised since.
const longestPause = time.Hour

// Reserve returns how long a transfer must wait for the earlier ones. now is a monotonic time.
func (p *Pacer) Reserve(bytes, bytesPerSecond int64, now time.Duration) (wait time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	cost := min(float64(bytes)/float64(bytesPerSecond), longestPause.Seconds())
	start := max(p.freeAt, now)
	p.freeAt = start + time.Duration(cost*float64(time.Second))
	return start - now
}
