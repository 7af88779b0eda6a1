package audit

import (
	"slices"
	"sync"
	"time"

	"sluice/internal/auth/acl"
	"sluice/internal/clock"
)

// Limits on the lines of one kind. The limit per source keeps one client from hiding the others.
const (
	window         = 10 * time.Second
	linesPerSource = 20
	linesPerWindow = 500
)

// A limiter admits a bounded number of lines per window and reports how many it suppressed.
type limiter struct {
	clock  clock.Clock
	report func(suppressed int)

	mu         sync.Mutex                   // guards the state of the current window, which endWindow resets
	timer      clock.Timer                  // started by the first line of a window; nil between windows
	logged     map[acl.Subject][]acl.Action // the admitted lines; at most linesPerSource for each source
	admitted   int                          // the entries in logged; at most linesPerWindow
	suppressed int                          // lines refused and not yet reported
}

func (l *limiter) init(c clock.Clock, report func(int)) {
	l.clock, l.report, l.logged = c, report, map[acl.Subject][]acl.Action{}
}

// admit reports whether to write a line. A non-zero action is admitted once per source and window.
func (l *limiter) admit(source acl.Subject, action acl.Action) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.timer == nil {
		l.timer = l.clock.AfterFunc(window, l.endWindow)
	}
	logged := l.logged[source]
	if l.admitted == linesPerWindow || len(logged) == linesPerSource || action != (acl.Action{}) && slices.Contains(logged, action) {
		l.suppressed++
		return false
	}
	l.logged[source] = append(logged, action)
	l.admitted++
	return true
}

func (l *limiter) endWindow() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.timer != nil {
		l.timer.Stop()
	}
	if l.suppressed > 0 {
		l.report(l.suppressed)
	}
	clear(l.logged)
	l.timer, l.admitted, l.suppressed = nil, 0, 0
}
