package partlog

import (
	"encoding/json"
	"errors"
	"io/fs"
	"path"
	"slices"

	"sluice/storage/checkpoint"
	"sluice/storage/segment"
)

// QuarantineFile lists a log's damaged ranges, so that a restart does not serve them again. It is
// a JSON object keyed by segment base offset, and exists only after damage was found.
const QuarantineFile = "sluice-quarantine"

const maxQuarantineFileBytes = 16 << 20

// Quarantined returns the segments that have quarantined ranges.
func (l *Log) Quarantined() []*segment.Segment {
	var damaged []*segment.Segment
	for _, s := range l.list() {
		if len(s.Quarantined()) > 0 {
			damaged = append(damaged, s)
		}
	}
	return damaged
}

// loadQuarantine ignores an unreadable file and ranges that no longer fit the log: the scrubber
// finds real damage again.
func (l *Log) loadQuarantine() {
	var bySegment map[int64][]segment.Damage
	content, err := checkpoint.ReadFile(l.fs, path.Join(l.dir, QuarantineFile), maxQuarantineFileBytes)
	if err != nil || json.Unmarshal(content, &bySegment) != nil {
		return
	}
	for _, s := range l.list() {
		s.Quarantine(slices.DeleteFunc(bySegment[s.BaseOffset()], func(d segment.Damage) bool {
			return d.Position < 0 || d.Bytes() < 0 || d.Position > s.Size() || d.FirstOffset >= l.end.Load()
		}))
	}
}

func (l *Log) saveQuarantineLocked() error {
	name := path.Join(l.dir, QuarantineFile)
	bySegment := map[int64][]segment.Damage{}
	for _, s := range l.Quarantined() {
		bySegment[s.BaseOffset()] = s.Quarantined()
	}
	if len(bySegment) == 0 {
		if err := l.fs.Remove(name); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	content, err := json.Marshal(bySegment)
	if err != nil {
		return err
	}
	return checkpoint.WriteFile(l.fs, name, content)
}

// truncationPointLocked lowers offset to the start of a quarantined range that contains it. It
// returns a *record.Corrupt if damage would remain in the new active segment, from which the
// producer state must be replayed: the follower retries once that damage is repaired.
func (l *Log) truncationPointLocked(offset int64) (int64, error) {
	segments := l.list()
	i := floor(segments, offset)
	if i < 0 || offset >= l.end.Load() {
		return offset, nil
	}
	for _, d := range segments[i].Quarantined() {
		if d.FirstOffset < offset && offset < d.EndOffset {
			offset = d.FirstOffset
		}
	}
	return offset, segments[i].CheckOffsets(l.start.Load(), offset-1)
}
