package backlog

import "time"

const (
	// checkInterval is how often a waiting batch asks whether it is still wanted here.
	checkInterval = 100 * time.Millisecond
	// maxStall ends a wait during which no round ends. A waiting request holds its memory, and its
	// client may have left.
	maxStall = 10 * time.Second
)

// A Waiter is the request of a batch that must wait.
type Waiter interface {
	// BeforeWait must append what the connection has had admitted, and start its round.
	BeforeWait()
	// GivesUp reports whether the wait has become useless, as when another broker leads.
	GivesUp() bool
}

// An Admission counts a batch until its append does. The zero value counts nothing.
type Admission struct {
	// Early is set if the wait has ended before the batch's turn.
	Early bool

	backlog *Backlog
	bytes   int64
}

// Admit blocks until a batch may be appended. It never refuses one, because a producer with acks=0
// would not know. Done must follow.
func (b *Backlog) Admit(s *Sender, bytes int, w Waiter) Admission {
	a := Admission{backlog: b, bytes: int64(bytes)}
	if t := b.enter(s, a.bytes); t != nil {
		w.BeforeWait()
		a.Early = !b.await(t, w)
	}
	return a
}

// Done follows the append, or its failure.
func (a Admission) Done() {
	if a.backlog != nil {
		a.backlog.Remove(a.bytes)
	}
}

// await reports whether the turn has come. Its bytes are counted in either case.
func (b *Backlog) await(t *turn, w Waiter) bool {
	began, ticker := time.Now(), time.NewTicker(checkInterval)
	defer ticker.Stop()
	for !w.GivesUp() && !b.stalledSince(began) {
		select {
		case <-t.granted:
			return true
		case <-ticker.C:
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.endLocked(t)
	return false
}

func (b *Backlog) stalledSince(began time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return min(time.Since(began), time.Since(b.syncedAt)) >= maxStall
}
