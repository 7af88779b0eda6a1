package partlog

import (
	"errors"
	"io"
	"math"

	"sluice/protocol/record"
	"sluice/storage/segment"
)

// Part is a local segment, or its end.
type Part struct {
	StartOffset, EndOffset int64 // the end is exclusive
	Bytes                  int64
	// BegunMs and NewestMs are the times of the segment's first and newest records.
	BegunMs, NewestMs int64
	WrittenMs         int64 // the time of its last write
	Active            bool
}

// PartsFrom describes the local records from an offset on. It omits an empty active segment.
func (l *Log) PartsFrom(offset int64) ([]Part, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed.Load() {
		return nil, ErrClosed
	}
	var parts []Part
	segments := l.list()
	for i := max(floor(segments, offset), 0); i < len(segments); i++ {
		s := segments[i]
		p := Part{StartOffset: max(offset, s.BaseOffset()), EndOffset: l.end.Load(), Bytes: s.Size(), Active: i == len(segments)-1}
		if !p.Active {
			p.EndOffset = segments[i+1].BaseOffset()
		}
		if p.StartOffset >= p.EndOffset {
			continue
		}
		if err := describePart(&p, s); err != nil && !errors.As(err, new(*record.Corrupt)) { // Export reports damage
			return nil, &Fault{Op: "read", Path: l.dir, Err: err}
		}
		parts = append(parts, p)
	}
	return parts, nil
}

func describePart(p *Part, s *segment.Segment) (err error) {
	p.NewestMs, err = s.LargestTimestamp()
	if err != nil {
		return err
	}
	p.WrittenMs, err = s.Modified()
	if err != nil {
		return err
	}
	p.BegunMs, err = s.Begun()
	if err != nil || p.StartOffset == s.BaseOffset() {
		return err
	}
	at, _, err := s.Find(p.StartOffset)
	p.Bytes -= at.Position
	return err
}

// Export is the end of a closed segment, for an upload. It holds no file open, so a slow upload delays
// no deletion.
type Export struct {
	// Head is the log as a remote part that ends with this segment.
	Head
	FirstOffset int64
	Batches     *io.SectionReader
	Aborted     []segment.AbortedTxn // those whose marker is among the batches

	log         *Log
	truncations int64
}

// Export returns the records from the batch that holds an offset to the end of its segment. It returns
// ErrChanged if that is not a closed local segment, and a *Fault for quarantined records.
func (l *Log) Export(offset int64) (*Export, error) {
	e := &Export{log: l, truncations: l.truncations.Load()}
	segments := l.list()
	i := floor(segments, offset)
	if i < 0 || i == len(segments)-1 {
		return nil, ErrChanged
	}
	e.Head = Head{StartOffset: l.logStart.Load(), EndOffset: segments[i+1].BaseOffset()}
	e.Epochs = epochsBelow(l.Epochs(), e.EndOffset)
	err := e.fill(segments[i], offset)
	if changed := e.Check(); changed != nil {
		return nil, changed
	}
	if err != nil {
		return nil, &Fault{Op: "read", Path: l.dir, Err: err}
	}
	return e, nil
}

func (e *Export) fill(s *segment.Segment, offset int64) error {
	if err := s.CheckOffsets(offset, math.MaxInt64); err != nil {
		return err
	}
	at, found, err := s.Find(offset)
	if err != nil {
		return err
	}
	if !found { // compaction has removed the rest
		at = segment.Location{BaseOffset: offset, Position: s.Size()}
	}
	e.FirstOffset = min(offset, max(at.BaseOffset, s.BaseOffset()))
	e.Batches = io.NewSectionReader(&reopeningReader{log: e.log, segment: s, truncations: e.truncations}, at.Position, s.Size()-at.Position)
	err = s.Aborted(func(t segment.AbortedTxn) bool {
		if t.LastOffset >= e.FirstOffset {
			e.Aborted = append(e.Aborted, t)
		}
		return true
	})
	if err != nil {
		return err
	}
	e.Producers, err = e.log.producersAt(e.EndOffset)
	return err
}

// producersAt returns a producer snapshot at a segment's base offset. The roll has written one, unless
// a crash has lost it.
func (l *Log) producersAt(offset int64) ([]byte, error) {
	producers := l.newProducerTable()
	l.mu.Lock()
	nowMs := l.nowMs
	_, err := l.snapshots.LoadLatest(producers, offset, nowMs, l.expirationMs.Load())
	l.mu.Unlock()
	if err == nil && producers.EndOffset() < offset {
		err = l.replayProducers(producers, producers.EndOffset(), offset, nowMs)
	}
	return producers.Append(nil), err
}

// Check returns ErrChanged if the log has been truncated, closed or cut past the records since Export.
// Otherwise all that was read so far belongs together.
func (e *Export) Check() error {
	l := e.log
	if e.truncations%2 != 0 || l.truncations.Load() != e.truncations || l.closed.Load() || l.start.Load() >= e.EndOffset {
		return ErrChanged
	}
	return nil
}
