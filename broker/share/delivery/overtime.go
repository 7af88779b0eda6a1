package delivery

// A lock that a Pace has prolonged is in overtime once the configured time has passed. It still holds its
// job and its key, but no longer counts against Rules.Window. Otherwise a few frozen workers with large
// polls would keep all others from the jobs of every key, for as long as five minutes.

// Prolonged returns a demand whose locks last lockMs, if that is longer than Rules.LockMs.
func Prolonged(d Demand, lockMs int64) Demand {
	d.prolongedMs = lockMs
	return d
}

// prolong moves the end of a new lock, unless it is later already.
func (s *status) prolong(untilMs int64) {
	if untilMs > s.expiresMs {
		s.overtimeAtMs = s.expiresMs
		s.expiresMs = untilMs
	}
}

// beginOvertime marks the prolonged locks whose configured time has passed. The caller must call tidy.
func (w *Window) beginOvertime(nowMs int64) {
	for p, s := range w.where(func(t *summary) bool { return t.locked > 0 && t.expiresMs <= nowMs }) {
		if s.overtimeAtMs != 0 && s.overtimeAtMs <= nowMs {
			s.overtimeAtMs = 0
			s.overtime = true
			p.dirty = true
		}
	}
}

// freeLocks returns how many more records a Queue may lock. It can be negative.
func (w *Window) freeLocks(rules Rules) int64 {
	return rules.Window - (w.total.locked - w.total.overtime)
}
