package replica

import (
	"context"
	"errors"
	"fmt"
)

// Age calls partlog.Log.Age on every log.
func (s *Set) Age(ms int64) (failures error) {
	for _, r := range s.table.usable() {
		if err := r.log().Age(ms, s.options.NowMs()); err != nil && r.Gone() == nil {
			failures = errors.Join(failures, fmt.Errorf("age a log: %w", r.check(err)))
		}
	}
	return failures
}

// CleanNow applies retention and completes every compaction that is due.
func (s *Set) CleanNow(ctx context.Context) error {
	s.janitor.retain()
	return s.cleaner.Drain(ctx)
}

// AgedMs is partlog.Log.AgedMs.
func (r *Replica) AgedMs(offset int64) int64 { return r.log().AgedMs(offset) }
