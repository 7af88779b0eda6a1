package tier

import (
	"context"

	"sluice/internal/clock"
)

// Pace waits until remote.log.manager.copy.max.bytes.per.second allows an upload other than a segment's.
// It counts the bytes after the wait, so a caller that gives up delays no one.
func (s *Service) Pace(ctx context.Context, bytes int64) error {
	limit := s.o.Config().CopyBytesPerSecond
	if wait := s.pacer.Reserve(0, limit, s.o.Clock.Elapsed()); wait > 0 {
		if err := clock.Sleep(ctx, s.o.Clock, wait); err != nil {
			return err
		}
	}
	s.pacer.Reserve(bytes, limit, s.o.Clock.Elapsed())
	return nil
}
