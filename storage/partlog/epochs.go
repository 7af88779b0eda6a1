package partlog

import (
	"errors"
	"slices"

	"sluice/protocol/record"
	"sluice/storage/checkpoint"
	"sluice/storage/epoch"
)

// readEpochs loads the leader epoch checkpoint. It removes an unparsable file, which
// verifyEpochs then rebuilds.
func (l *Log) readEpochs() error {
	epochs, err := epoch.Open(l.fs, l.dir)
	if corrupt := (*checkpoint.Corrupt)(nil); errors.As(err, &corrupt) {
		return l.fs.Remove(corrupt.Path)
	}
	if err == nil {
		l.epochs = epochs
	}
	return err
}

// keptEpochs is how many leader epochs of deleted records a tiered log keeps. The last ones matter,
// because remote storage has those of the records that were uploaded.
const keptEpochs = 32

// forgetEpochsBefore follows a rise of the log start offset. The deleted records of a tiered log can come
// back, and only their epochs tell them from the copies of records that an unclean election has replaced.
func (l *Log) forgetEpochsBefore(start int64) {
	if l.config.Load().Tiered {
		if deleted := epochsBelow(l.epochs.Entries(), start); len(deleted) > 0 {
			start = deleted[max(len(deleted)-keptEpochs, 0)].StartOffset
		}
	}
	l.epochs.TruncateFromStart(start)
}

// Epochs returns the leader epochs from the log start offset on. The list must not be modified.
func (l *Log) Epochs() []epoch.Entry {
	entries, start := l.epochs.Entries(), l.logStart.Load()
	for len(entries) > 1 && entries[1].StartOffset <= start {
		entries = entries[1:]
	}
	if len(entries) > 0 && entries[0].StartOffset < start {
		entries = slices.Clone(entries)
		entries[0].StartOffset = start
	}
	return entries
}

// EpochHistory is Epochs, but in a tiered log it begins with the last epochs of the deleted records.
func (l *Log) EpochHistory() []epoch.Entry { return l.epochs.Entries() }

// verifyEpochs trims the leader epochs to the log, and rebuilds them if they contradict the
// batches. With wrong epochs, followers and consumers would truncate at the wrong offset.
func (l *Log) verifyEpochs(m manifest) error {
	start, end := l.logStart.Load(), l.end.Load()
	if err := l.epochs.TruncateFromEnd(end); err != nil {
		return err
	}
	l.forgetEpochsBefore(start)
	if m.segments != nil && m.epochs == l.epochsFingerprint() {
		return errors.Join(l.noteDivergedSegments(m), l.noteDivergedEnd())
	}
	if match, err := l.epochsMatchBatches(); match || err != nil {
		return err
	}
	found := epoch.New(l.fs, l.dir)
	for _, s := range l.list() {
		if _, err := s.Audit(func(b record.Batch) bool {
			if b.LeaderEpoch() > found.LatestEpoch() {
				found.Assign(b.LeaderEpoch(), b.BaseOffset())
			}
			return true
		}); err != nil {
			return err
		}
	}
	found.TruncateFromStart(start)
	if !trimmedFrom(l.Epochs(), found.Entries()) {
		l.report(Recovery{SegmentBase: l.list()[0].BaseOffset(), Repaired: epoch.FileName + " missing or wrong, rebuilt"})
	}
	l.epochs = found
	return found.Save(end)
}

// trimmedFrom reports whether stored lacks only a beginning of all. That is no damage: the log had
// a later start offset than the one with which it is being opened.
func trimmedFrom(stored, all []epoch.Entry) bool {
	if len(stored) == 0 || len(stored) > len(all) {
		return false
	}
	all = all[len(all)-len(stored):]
	return stored[0].Epoch == all[0].Epoch && stored[0].StartOffset >= all[0].StartOffset && slices.Equal(stored[1:], all[1:])
}

// epochsMatchBatches checks the batches at both ends of the log and on both sides of each epoch
// boundary. Epochs never decrease, so those batches determine the rest.
func (l *Log) epochsMatchBatches() (bool, error) {
	start, segments := l.start.Load(), l.list()
	probes := []int64{start, l.end.Load() - 1}
	for _, e := range l.epochs.Entries() {
		probes = append(probes, e.StartOffset-1, e.StartOffset)
	}
	match := true
	for _, offset := range probes {
		offset = max(offset, start)
		for i, found := max(floor(segments, offset), 0), false; i < len(segments) && match && !found; i++ {
			err := segments[i].Visit(offset, func(b record.Batch) (bool, error) {
				e := b.LeaderEpoch()
				found = true
				match = e < 0 || e == l.epochs.ForOffset(max(b.BaseOffset(), start)) && e == l.epochs.ForOffset(b.LastOffset())
				return false, nil
			})
			if err != nil && !errors.As(err, new(*record.Corrupt)) {
				return false, err
			}
		}
	}
	return match, nil
}
