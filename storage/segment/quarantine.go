package segment

import (
	"fmt"

	"sluice/protocol/record"
	"sluice/storage/batchscan"
)

// Damage is a range of a segment's log file that holds no valid batch.
type Damage = batchscan.Damage

// LogPath returns the path of the log file.
func (s *Segment) LogPath() string { return s.path(logFile) }

// Quarantined returns the ranges that readers must not be given, in file order.
func (s *Segment) Quarantined() []Damage {
	if damage := s.quarantined.Load(); damage != nil {
		return *damage
	}
	return nil
}

// Quarantine replaces the quarantined ranges. Only the writer calls it; damage is not copied.
func (s *Segment) Quarantine(damage []Damage) {
	s.quarantined.Store(&damage)
	s.recent.Store(nil) // the file may no longer match it
}

// CheckOffsets returns a *record.Corrupt if an offset from first to last (inclusive) is quarantined.
func (s *Segment) CheckOffsets(first, last int64) error {
	for _, d := range s.Quarantined() {
		if max(first, d.FirstOffset) <= min(last, d.EndOffset-1) {
			return &record.Corrupt{Position: int(d.Position), Reason: fmt.Sprintf("%s: offsets %d to %d are damaged: %s",
				FileName(s.baseOffset, LogSuffix), d.FirstOffset, d.EndOffset-1, d.Reason)}
		}
	}
	return nil
}

// IntactUntil returns where a read from position must stop: at the next quarantined range, or at end.
func (s *Segment) IntactUntil(position, end int64) int64 {
	for _, d := range s.Quarantined() {
		if d.EndPosition > position {
			return min(end, d.Position)
		}
	}
	return end
}

// intactRun returns the positions between which a search for offset meets no quarantined range.
// The run is empty, at the start of the range, if offset itself is quarantined.
func (s *Segment) intactRun(offset, size int64) (from, to int64) {
	for _, d := range s.Quarantined() {
		switch {
		case offset < d.FirstOffset:
			return from, d.Position
		case offset < d.EndOffset:
			return d.Position, d.Position
		}
		from = d.EndPosition
	}
	return from, size
}

// Patch overwrites quarantined bytes, recreating the log file if it was deleted. It does not sync.
func (s *Segment) Patch(b []byte, position int64) error {
	f, err := s.log.create()
	if err != nil {
		return err
	}
	defer s.log.release()
	_, err = f.WriteAt(b, position)
	return err
}
