package scrub

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"math"
	"slices"
	"strings"
	"syscall"

	"go.uber.org/zap"

	"sluice/protocol/record"
	"sluice/storage/batchscan"
	"sluice/storage/partlog"
)

const (
	windowBytes  = 1 << 20  // verified between two pauses
	minCostBytes = 16 << 10 // charged for a smaller window, which still costs a seek
	endOfLog     = math.MaxInt64
)

// verify checks one window of a log from offset on, and returns where to continue. If the window
// looks wrong in any way, the whole segment is inspected to find the exact ranges.
func (s *Scrubber) verify(ctx context.Context, r Replica, offset int64) (next int64) {
	offset = max(offset, r.Log().LocalLogStartOffset())
	e := r.Log().Extent(offset)
	if r.Gone() != nil || offset >= e.EndOffset {
		return endOfLog
	}
	next, healthy, err := s.verifyWindow(r, e, offset)
	if err == nil && !healthy {
		next, err = e.EndOffset, s.inspect(ctx, r, e)
	}
	if len(e.Segment.Quarantined()) > 0 {
		s.openIncident(r)
	}
	switch {
	case err == nil:
		return next
	case ctx.Err() != nil, errors.Is(e.Check(), partlog.ErrChanged):
		return offset
	case r.Gone() == nil && e.Check() == nil:
		s.logger(r).Warn("failed to verify segment; skipping it in this pass",
			zap.String("file", e.Segment.LogPath()), zap.Error(err))
	}
	return e.EndOffset
}

func (s *Scrubber) verifyWindow(r Replica, e partlog.Extent, offset int64) (next int64, healthy bool, err error) {
	var read int64
	defer func() { s.spend(read) }()
	if len(e.Segment.Quarantined()) > 0 {
		return 0, false, nil
	}
	in := input(r, e)
	if offset > in.FirstOffset {
		// Start one batch early, to check the order of offsets across windows.
		at, ok, err := e.Segment.Find(offset - 1)
		if err != nil || ok && at.BaseOffset < in.FirstOffset {
			return 0, false, nil //nolint:nilerr // the inspection needs no index and finds the cause
		}
		if ok {
			in.Position, in.FirstOffset, in.EpochBefore = at.Position, at.BaseOffset, record.NoLeaderEpoch
		}
	}
	next, s.batches = e.EndOffset, s.batches[:0]
	damage, err := s.scan(e, in, func(b batchscan.Batch) bool {
		s.batches, read = append(s.batches, b), b.EndPosition-in.Position
		full := read >= windowBytes && b.NextOffset > offset && b.EndPosition < e.Size
		if full {
			next = b.NextOffset
		}
		return !full
	})
	if err != nil || len(damage) > 0 {
		return 0, false, err
	}
	healthy, err = e.Segment.IndexesMatch(s.batches)
	return next, healthy, err
}

// spend charges verified bytes to the rate limit.
func (s *Scrubber) spend(bytes int64) {
	now := max(s.nowMs(), s.pausedTo)
	s.pausedTo = now + s.throttle.Spend(max(bytes, minCostBytes), float64(s.options.Config().BytesPerSecond), now)
	s.updateStats(func(stats *Stats) { stats.Bytes += bytes })
}

// inspect scans a whole segment and quarantines its damage. If the batches are valid it rebuilds
// the indexes, which lifts any quarantine. It ignores the rate limit: consumers of the
// damaged range wait for its end.
func (s *Scrubber) inspect(ctx context.Context, r Replica, e partlog.Extent) error {
	damage, err := s.scan(e, input(r, e), func(batchscan.Batch) bool { return ctx.Err() == nil })
	if err := errors.Join(err, ctx.Err(), e.Check()); err != nil {
		return err
	}
	known := e.Segment.Quarantined()
	if len(damage) == 0 {
		if len(known) == 0 {
			s.logger(r).Warn("index contradicts its segment; rebuilding", zap.String("file", e.Segment.LogPath()))
		}
		return e.Reindex()
	}
	if slices.Equal(damage, known) {
		return nil
	}
	for _, d := range damage[:min(len(damage), maxLoggedRanges)] {
		if !slices.Contains(known, d) {
			s.logger(r).Error("damaged range in segment; it is not served", damageFields(e.Segment, d)...)
		}
	}
	return e.Quarantine(damage)
}

// input describes a whole segment, apart from its file.
func input(r Replica, e partlog.Extent) batchscan.Input {
	log, base := r.Log(), e.Segment.BaseOffset()
	return batchscan.Input{
		Size: e.Size, FirstOffset: base, EndOffset: e.EndOffset,
		Compacted:   r.Compacted(base) || r.GapAccepted(e.EndOffset-1),
		EpochAt:     log.EpochForOffset,
		EpochBefore: log.EpochForOffset(base), EpochAfter: log.EpochForOffset(e.EndOffset - 1),
	}
}

func (s *Scrubber) scan(e partlog.Extent, in batchscan.Input, visit func(batchscan.Batch) bool) ([]batchscan.Damage, error) {
	switch file, err := e.Segment.AcquireLog(); {
	case errors.Is(err, fs.ErrNotExist):
		in.File = zeroFilled{strings.NewReader("")}
	case err != nil:
		return nil, err
	default:
		defer e.Segment.ReleaseLog()
		in.File = zeroFilled{file}
	}
	return s.scanner.Scan(in, visit)
}

// zeroFilled reads zeros in place of unreadable sectors and beyond the end of a truncated file, so
// that both are quarantined and repaired like any other damage.
type zeroFilled struct{ file io.ReaderAt }

func (z zeroFilled) ReadAt(b []byte, position int64) (int, error) {
	const pageBytes = 4096
	for done := 0; done < len(b); {
		n, err := z.file.ReadAt(b[done:], position+int64(done))
		done += n
		lost := len(b) - done
		if errors.Is(err, syscall.EIO) {
			lost = min(lost, int(pageBytes-(position+int64(done))%pageBytes))
		} else if err != nil && !errors.Is(err, io.EOF) {
			return done, err
		}
		clear(b[done : done+lost])
		done += lost
	}
	return len(b), nil
}
