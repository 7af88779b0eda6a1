package backend

// LagClock is implemented by Replicas that measure follower lag on a clock of their own.
type LagClock interface {
	LagClockMs() int64
}
