package segment

import (
	"errors"

	"sluice/protocol/record"
)

// CheckOrder returns a *record.Corrupt unless the batches that begin between two positions have
// ascending offsets below endOffset. It reads their headers and that of their successor.
func (s *Segment) CheckOrder(from, to, endOffset int64) error {
	f, err := s.log.acquire()
	if err != nil {
		return err
	}
	defer s.log.release()
	sc := newScanner(f, from, s.IntactUntil(from, s.size.Load()))
	defer sc.free()
	for next := s.baseOffset; ; {
		_, at, err := sc.next()
		switch {
		case errors.Is(err, errEnd):
			return nil
		case err != nil:
			return err
		case at.BaseOffset < next, at.Position < to && at.NextOffset > endOffset:
			return s.outOfSequence(at)
		case at.Position >= to:
			return nil
		}
		next = at.NextOffset
	}
}

func (s *Segment) outOfSequence(at Location) error {
	return &record.Corrupt{Reason: FileName(s.baseOffset, LogSuffix) + ": base offset out of sequence", Position: int(at.Position)}
}
