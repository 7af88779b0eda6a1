package diskwatch

// This file judges one directory by its own syncs.

// A Condition is the state of a directory's disk. Worse ones are greater.
type Condition uint8

// The conditions.
const (
	Fine     Condition = iota
	Troubled           // it has had no quick sync for half the timeout, which is no reason to act yet
	Slow
	Stalled
)

func (c Condition) String() string { return [...]string{"fine", "troubled", "slow", "stalled"}[c] }

// A Sample is what a directory's disk has done since the last one.
type Sample struct {
	Running   bool  // a write or sync has not ended
	OldestMs  int64 // the age of the oldest of those
	Synced    bool  // a sync has brought bytes to the disk
	FastestMs int64 // of those syncs
	// Offline means that the directory has failed. It has no replicas then, so it holds up nothing.
	Offline bool
}

type limits struct {
	timeoutMs  int64
	intervalMs int64
	promptMs   int64 // a sync within this time shows others that the disk is good
	quickMs    int64 // a sync within this time ends trouble; the gap to promptMs keeps equal disks together
	troubledMs int64
	slowMs     int64
	// A prompt sync counts for proofMs, and a report of it for reportMs. Together they are below the
	// timeout, so when a shared volume counts as stalled, no proof from before the stall is left.
	proofMs, reportMs int64
}

func limitsOf(t int64) limits {
	return limits{
		timeoutMs: t, intervalMs: max(t/16, 1), promptMs: t / 8, quickMs: t / 4, troubledMs: t / 2, slowMs: 3 * t / 2,
		proofMs: 3 * t / 8, reportMs: 3 * t / 8,
	}
}

type directory struct {
	Dir
	offline   bool
	condition Condition
	// The time for which the disk has had work, since its last sync and since its last quick one.
	silentMs, slowMs int64
	// When it last had a prompt sync, was at least Troubled, and was Stalled; or never.
	promptMs, troubledMs, stalledMs int64
}

func (d *directory) observe(s Sample, l limits, beforeMs, nowMs int64) {
	// A late tick means that the process was paused or starved, which is not the disk's fault.
	passedMs := min(nowMs-beforeMs, 2*l.intervalMs)
	waits := s.Running && (d.slowMs > 0 || 2*s.OldestMs >= passedMs)
	switch {
	case s.Offline, s.Synced && s.FastestMs <= l.quickMs, !s.Synced && !waits:
		d.silentMs, d.slowMs = 0, 0
	case s.Synced:
		d.silentMs, d.slowMs = 0, d.slowMs+passedMs
	default:
		d.silentMs, d.slowMs = d.silentMs+passedMs, d.slowMs+passedMs
	}
	d.offline = s.Offline
	if s.Synced && s.FastestMs <= l.promptMs {
		d.promptMs = beforeMs
	}
	switch {
	case d.silentMs >= l.timeoutMs:
		d.condition, d.troubledMs, d.stalledMs = Stalled, nowMs, nowMs
	case d.slowMs >= l.slowMs:
		d.condition, d.troubledMs = Slow, nowMs
	case d.slowMs >= l.troubledMs:
		d.condition, d.troubledMs = Troubled, nowMs
	default:
		d.condition = Fine
	}
}

// needsProbe reports whether the directory's own syncs leave its state open.
func (d *directory) needsProbe(l limits, wantsProof bool, nowMs int64) bool {
	return !d.offline && (d.slowMs >= l.promptMs || wantsProof && nowMs-d.promptMs >= l.promptMs)
}

func (d *directory) good(l limits, nowMs int64) bool {
	return d.offline || nowMs-d.promptMs <= l.proofMs && nowMs-d.troubledMs >= l.timeoutMs
}
