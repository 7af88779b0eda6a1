package cleaner

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"sluice/storage/compact"
)

// maxRound is how long a thread starts compactions from one search. It bounds the wait of a log
// that has become the dirtiest since, and the work that a crash repeats.
const maxRound = 5 * time.Second

// round compacts the logs that are due, the dirtiest first, while wanted returns true. It reports
// whether it has compacted any without a failure. Its search and its checkpoint each visit all logs,
// so doing them for each compaction would make the cost quadratic.
func (c *Cleaner) round(ctx context.Context, worker *compact.Cleaner, wanted func() bool) (progressed bool) {
	defer c.options.Checkpoint() // also after no compaction: logs may have been deleted or truncated
	if !wanted() {
		return false
	}
	due := c.search()
	end := c.options.Clock.Elapsed() + maxRound
	for _, found := range due {
		if !wanted() || c.options.Clock.Elapsed() >= end {
			break
		}
		j := c.claim(found.log)
		if j == nil {
			continue
		}
		switch err := c.clean(ctx, worker, j); {
		case err == nil:
			progressed = true
		case !errors.Is(err, compact.ErrNoSpace): // after which a log with smaller segments may free some
			return false // on a full disk, all the others would fail too
		}
	}
	return progressed
}

// search returns the jobs that are due now, the dirtiest first.
func (c *Cleaner) search() (due []*job) {
	logs := c.options.Logs()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.stats.LastRunMs, c.mu.stats.DirtiestRatio = c.options.NowMs(), 0
	maps.DeleteFunc(c.mu.uncleanable, func(l Log, _ bool) bool { return l.Gone() != nil })
	for _, l := range logs {
		if j := c.dueLocked(l); j != nil {
			due = append(due, j)
		}
	}
	slices.SortStableFunc(due, func(a, b *job) int { return cmp.Compare(b.task.Candidate.Ratio(), a.task.Candidate.Ratio()) })
	return due
}

// claim marks a log busy if it is still due. Another thread or a truncation may have changed it
// since the search, so the job is a new one.
func (c *Cleaner) claim(l Log) *job {
	c.mu.Lock()
	defer c.mu.Unlock()
	j := c.dueLocked(l)
	if j != nil {
		c.mu.busy[l] = make(chan struct{})
	}
	return j
}

// dueLocked returns a log's job, or nil if it must not be compacted now. It raises DirtiestRatio.
func (c *Cleaner) dueLocked(l Log) *job {
	state, ok := l.State()
	// Deletion marks a log gone and then calls Wait, so this check must hold the lock.
	if !ok || l.Gone() != nil || l.Quarantined() || c.mu.busy[l] != nil || c.mu.uncleanable[l] {
		return nil
	}
	task, err := assess(l, state, c.options.NowMs())
	if err != nil {
		l.Report("assess for compaction", err)
		return nil
	}
	c.mu.stats.DirtiestRatio = max(c.mu.stats.DirtiestRatio, task.Candidate.Ratio())
	if !task.Candidate.Due(state.Policy) {
		return nil
	}
	return &job{l, state, task}
}
