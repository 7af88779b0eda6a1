// Package wake tells a goroutine that it has work, without ever blocking the sender.
package wake

// A Signal holds at most one notification, so any number of them before the next receive count as one.
// The receiver therefore looks for all of its work each time.
type Signal chan struct{}

// NewSignal returns a Signal without a notification.
func NewSignal() Signal { return make(Signal, 1) }

// Notify never blocks, and is safe for concurrent use.
func (s Signal) Notify() {
	select {
	case s <- struct{}{}:
	default:
	}
}
