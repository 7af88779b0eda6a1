package share

import (
	"sync"
	"time"

	"go.uber.org/zap"
)

// hintInterval is how often a queue may get a hint. A refused consumer retries many times a second.
const hintInterval = time.Minute

// hintLimiter holds the queues that have had a hint in the current interval.
type hintLimiter struct {
	mu     sync.Mutex
	queues map[string]bool // replaced when the interval ends, so it never outgrows the queues
	endMs  int64
}

func (h *hintLimiter) take(nowMs int64, groupID string) (allowed bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.queues == nil || nowMs >= h.endMs {
		h.queues = map[string]bool{}
		h.endMs = nowMs + hintInterval.Milliseconds()
	}
	allowed = !h.queues[groupID]
	h.queues[groupID] = true
	return allowed
}

// HintAtQueue logs why a group has refused an ordinary consumer, if the group is a queue.
func (l *Leader) HintAtQueue(groupID, clientID, clientHost string) {
	if l.QueueSettings(groupID) == nil {
		return
	}
	allowed := l.hints.take(l.nowMs(), groupID)
	if allowed {
		l.Log.Warn("an ordinary consumer cannot join a queue; use a share consumer, or another group ID to read the topic",
			zap.String("group", groupID), zap.String("client_id", clientID), zap.String("client_host", clientHost))
	}
}
