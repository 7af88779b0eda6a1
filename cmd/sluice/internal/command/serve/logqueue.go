package serve

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"sync"
	"time"
)

const (
	maxQueuedLogBytes = 4 << 20
	// logPatience is far below the time after which the other nodes miss a silent one.
	logPatience = 100 * time.Millisecond
	// lastLinesPatience is how long a stop waits for the queued lines.
	lastLinesPatience = 5 * time.Second
)

// logQueue is a log destination that a blocked file or pipe cannot stall. The log may be on the very disk
// that a node must report as stalled. And Node.js reads no pipe during a synchronous call such as execSync,
// which may be waiting for the broker.
//
// While the destination keeps up, a line is written when Write returns, so a crash loses none.
type logQueue struct {
	to io.Writer

	mu      sync.Mutex
	queued  []byte        // whole lines
	dropped int           // the lines that have followed queued
	written chan struct{} // closed once queued is written; nil if that is empty
	last    chan struct{} // likewise for the lines that are being written; nil if there are none
	late    bool          // a Write has given up, and the queue has not been empty since
}

// Write drops the line if the queue is full.
func (q *logQueue) Write(line []byte) (int, error) {
	q.mu.Lock()
	if len(q.queued) < maxQueuedLogBytes {
		q.queued = append(q.queued, line...)
	} else {
		q.dropped++
	}
	if q.written == nil {
		q.written = make(chan struct{})
		if q.last == nil {
			go q.drain()
		}
	}
	written, late := q.written, q.late
	q.mu.Unlock()
	if !late && !closesWithin(written, logPatience) {
		q.mu.Lock()
		q.late = q.written != nil || q.last != nil
		q.mu.Unlock()
	}
	return len(line), nil
}

// Sync waits for the queued lines.
func (q *logQueue) Sync() error {
	q.mu.Lock()
	written := cmp.Or(q.written, q.last)
	q.mu.Unlock()
	if written != nil && !closesWithin(written, lastLinesPatience) {
		return os.ErrDeadlineExceeded
	}
	return nil
}

func closesWithin(c chan struct{}, patience time.Duration) bool {
	select {
	case <-c:
		return true
	case <-time.After(patience):
		return false
	}
}

func (q *logQueue) drain() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.written != nil {
		lines := q.queued
		if q.dropped > 0 {
			lines = fmt.Appendf(lines, "lines dropped while the log was blocked: %d\n", q.dropped)
		}
		q.last, q.written, q.queued, q.dropped = q.written, nil, nil, 0
		q.mu.Unlock()
		_, _ = q.to.Write(lines) // there is no other place to report a failure
		q.mu.Lock()
		close(q.last)
	}
	q.last, q.late = nil, false
}
