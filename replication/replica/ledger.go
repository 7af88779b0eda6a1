package replica

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"path"
	"slices"

	"sluice/replication/internal/withhold"
	"sluice/storage/checkpoint"
	"sluice/storage/partlog"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

// ledgerFile holds a ledger in the partition's directory. Opening a log repairs its files and lowers
// its checkpoints, so without it a second restart would find no evidence of a loss. Kafka ignores
// the file. See docs/reference/formats/log.md.
const ledgerFile = "sluice-recovery"

// ledger records what a log lacks: the loss that another replica may still repair, and the gaps
// that are final. The zero value stands for no file. Copies share Accepted, so it is replaced and
// never changed in place.
type ledger struct {
	loss
	// Accepted holds the gaps with which this replica has led, in ascending order, and neither
	// overlapping nor adjacent. A truncation drops those beyond the new log end, because the
	// records that fill them can be lost in their turn.
	Accepted []offsetRange `json:"accepted,omitempty"`
	// AcceptedTo is format version 2's record of accepted gaps: some gaps below this offset are
	// final, but it does not say which. They all count as unverified, so the replica takes the
	// records from a peer that has them. It is cleared once no such gap is left.
	AcceptedTo int64 `json:"accepted_to,omitempty"`
	// Foreign means that the log was written under metadata that has been discarded. MarkForeign sets
	// it, and the next audit turns it into a loss.
	Foreign bool `json:"foreign,omitempty"`
	// Unreported carries Replica.writer.mayLack over a clean stop. The next audit clears it.
	Unreported bool `json:"unreported,omitempty"`
}

// offsetRange is the offsets from From up to To, exclusive.
type offsetRange struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

// addGap records a gap, unless it is accepted. Segments next to an accepted gap widen it when they
// are lost, so the finding begins at the first offset that is not accepted.
func (l *ledger) addGap(doubt withhold.Doubt, gap partlog.Gap) {
	for _, accepted := range l.Accepted {
		switch {
		case accepted.From <= gap.From && gap.From < accepted.To:
			gap.From = accepted.To
			gap.File = path.Join(path.Dir(gap.File), segment.FileName(gap.From, segment.LogSuffix))
		case gap.From < accepted.From && accepted.From < gap.To:
			gap.To = accepted.From
		}
	}
	if gap.From >= gap.To {
		return
	}
	l.add(doubt, "%s is missing or incomplete: offsets %d to %d are gone", gap.File, gap.From, gap.To-1)
	if l.GapOffset == nil || gap.From < *l.GapOffset {
		l.GapOffset = &gap.From
	}
}

// knows reports whether the gap that begins at an offset is pending or accepted. Only the first pending
// one is recorded, but nothing is appended while there is one.
func (l ledger) knows(gapFrom int64) bool {
	return l.GapOffset != nil && *l.GapOffset <= gapFrom ||
		slices.ContainsFunc(l.Accepted, func(r offsetRange) bool { return r.From <= gapFrom && gapFrom < r.To })
}

// endingAt returns the ledger of the log after it was cut at logEndOffset. The doubt stays, because
// the log now lacks its end.
func (l ledger) endingAt(logEndOffset int64) ledger {
	if l.GapOffset != nil && *l.GapOffset >= logEndOffset {
		l.GapOffset = nil
	}
	if l.GapOffset == nil {
		l.AcceptedTo = 0
		l.Discarded = false
	}
	l.Accepted = slices.DeleteFunc(slices.Clone(l.Accepted), func(r offsetRange) bool { return r.To > logEndOffset })
	return l
}

// settled returns the ledger of a trusted log: no loss is pending, and gaps are accepted as well.
func (l ledger) settled(gaps []offsetRange) ledger {
	all := slices.Concat(l.Accepted, gaps)
	slices.SortFunc(all, func(a, b offsetRange) int { return cmp.Compare(a.From, b.From) })
	var merged []offsetRange
	for _, r := range all {
		if last := len(merged) - 1; last >= 0 && r.From <= merged[last].To {
			merged[last].To = max(merged[last].To, r.To)
			continue
		}
		merged = append(merged, r)
	}
	return ledger{Accepted: merged}
}

func (l ledger) valid() bool {
	end := int64(-1)
	for _, r := range l.Accepted {
		if r.From <= end || r.To <= r.From {
			return false
		}
		end = r.To
	}
	return l.Doubt >= withhold.None && l.Doubt <= withhold.Damaged && (l.GapOffset == nil || *l.GapOffset >= 0)
}

// encode returns the content of the file, or nil if there should be none.
func (l ledger) encode() []byte {
	content, _ := json.Marshal(l) // cannot fail for these types
	if string(content) == "{}" {
		return nil
	}
	return append(content, '\n')
}

// parseLedger takes an invalid file for a loss, because it may have recorded one.
func parseLedger(name string, content []byte) ledger {
	var l ledger
	err := json.Unmarshal(content, &l)
	if err != nil || !l.valid() {
		return ledger{Doubt: withhold.Damaged, Reason: name + " is corrupt"}
	}
	return l
}

func readLedger(fsys vfs.FS, dir string) (ledger, error) {
	name := path.Join(dir, ledgerFile)
	content, err := checkpoint.ReadFile(fsys, name, checkpoint.MaxBytes)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return ledger{}, nil
	case err != nil && !errors.As(err, new(*checkpoint.Corrupt)):
		return ledger{}, &partlog.Fault{Op: "read", Path: name, Err: err}
	}
	return parseLedger(name, content), nil
}

// saveLedgerLocked makes next durable, unless the file already holds it.
func (r *Replica) saveLedgerLocked(next ledger) error {
	content := next.encode()
	if bytes.Equal(content, r.writer.ledger.encode()) {
		return nil
	}
	name := path.Join(r.directory().dir.PartitionPath(r.partition()), ledgerFile)
	if err := replaceFile(r.set.options.FS, name, content); err != nil {
		return &partlog.Fault{Op: "write", Path: name, Err: err}
	}
	r.writer.ledger = next
	return nil
}

// replaceFile durably writes a file, or removes it if content is nil.
func replaceFile(fsys vfs.FS, name string, content []byte) error {
	if content != nil {
		return checkpoint.WriteFile(fsys, name, content)
	}
	if err := fsys.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return fsys.SyncDir(path.Dir(name))
}

// saveDoubt keeps a clean shutdown from vouching for a log that is still unverified, or whose
// possible loss no leader has reported.
func (r *Replica) saveDoubt() error {
	r.writer.Lock()
	defer r.writer.Unlock()
	next := r.writer.ledger
	if s := r.suspect.Load(); s != nil {
		next.loss = *s.loss.Load()
	}
	next.Unreported = r.writer.mayLack
	return r.saveLedgerLocked(next)
}

// closeGapsLocked forgets the gaps that a truncation has removed. It must succeed before the next
// append, or the ledger would describe offsets that now hold records.
func (r *Replica) closeGapsLocked() error {
	end := r.LogEndOffset()
	if gap, ok := r.gapOffset(); ok && gap >= end {
		s := r.suspect.Load()
		rest := *s.loss.Load()
		rest.GapOffset = nil
		s.loss.Store(&rest)
	}
	stored := r.writer.ledger
	removed := func(gap offsetRange) bool { return gap.To > end }
	if stored.GapOffset == nil && stored.AcceptedTo == 0 && !slices.ContainsFunc(stored.Accepted, removed) {
		return nil // as before almost every append
	}
	return r.saveLedgerLocked(stored.endingAt(end))
}

// settleLocked records that the log is trusted as it is. If a gap was pending, all gaps of the log
// become final: the audit reports only the first.
func (r *Replica) settleLocked(pending loss) error {
	var final []offsetRange
	if pending.GapOffset != nil {
		if start := r.log().LocalLogStartOffset(); *pending.GapOffset < start {
			final = append(final, offsetRange{*pending.GapOffset, start})
		}
		gaps, err := r.log().Gaps(r.cleanedTo.Load())
		if err != nil {
			return err
		}
		for _, gap := range gaps {
			final = append(final, offsetRange{gap.From, gap.To})
		}
	}
	return r.saveLedgerLocked(r.writer.ledger.settled(final))
}
