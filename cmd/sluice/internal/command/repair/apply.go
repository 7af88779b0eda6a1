package repair

import (
	"errors"
	"fmt"
	"io"
	"path"
	"slices"

	"sluice/protocol/record"
	"sluice/storage/batchscan"
	"sluice/storage/checkpoint"
	"sluice/storage/partlog"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

// Options are the operator's choices for Apply.
type Options struct {
	// KeepUndecided turns transactions of unknown outcome into plain records. Otherwise their
	// records are removed, like those of aborted ones.
	KeepUndecided bool
	NowMs         int64
}

// OriginalSuffix returns what Apply appends to the name of each file that it replaces.
func (o Options) OriginalSuffix() string { return fmt.Sprintf(".%d.orig", o.NowMs) }

// Apply rewrites the affected segments and rebuilds the files derived from them.
//
// Segments are replaced atomically and in offset order, so a range disappears only after the
// transactions before it were resolved. An interrupted run can therefore be repeated.
func (p *Plan) Apply(o Options) error {
	affected := slices.DeleteFunc(slices.Clone(p.segments), func(s segmentFile) bool {
		return len(s.ranges) == 0 && !slices.ContainsFunc(p.Transactions, func(t Transaction) bool {
			return t.FirstOffset < s.end && t.LastOffset >= s.base
		})
	})
	if len(affected) == 0 {
		return nil
	}
	if err := p.recordGivenUp(); err != nil {
		return err
	}
	if err := p.setAsideState(affected[0].base, o); err != nil {
		return err
	}
	for _, s := range affected {
		if err := p.replace(s, o); err != nil {
			return err
		}
	}
	if err := o.setAside(p.FS, path.Join(p.Dir, partlog.QuarantineFile)); err != nil {
		return err
	}
	// The topic's config is unknown here. A tiered log keeps the leader epochs and the producer state of
	// the records before its first segment, which does no harm to any other.
	config := partlog.DefaultConfig()
	config.Tiered = true
	log, err := partlog.Open(partlog.Options{
		FS: p.FS, Dir: p.Dir, Config: config, LogStartOffset: p.LogStartOffset, CleanedTo: p.CleanedTo, NowMs: o.NowMs,
		CleanShutdown: true, // every batch was just verified
	})
	if err != nil {
		return err
	}
	return errors.Join(log.Close(), p.FS.SyncDir(p.Dir))
}

// recordGivenUp lets the scrubber ask the other replicas for the lost records, in case one has them after all.
func (p *Plan) recordGivenUp() error {
	name := path.Join(p.Dir, batchscan.GivenUpFile)
	content, err := checkpoint.ReadFile(p.FS, name, checkpoint.MaxBytes)
	if err := ignoreMissing(err); err != nil {
		return err
	}
	for _, r := range p.Ranges {
		if r.Restored == nil {
			content = batchscan.AppendGivenUp(content, batchscan.Offsets{First: r.FirstOffset, End: r.EndOffset})
		}
	}
	return checkpoint.WriteFile(p.FS, name, content)
}

func (o Options) setAside(fsys vfs.FS, name string) error {
	return ignoreMissing(fsys.Rename(name, name+o.OriginalSuffix()))
}

// setAsideState retires the manifest and the producer snapshots above base, which describe batches
// that are about to be removed.
func (p *Plan) setAsideState(base int64, o Options) error {
	entries, err := p.FS.ReadDir(p.Dir)
	for _, entry := range entries {
		offset, suffix, _ := segment.ParseFileName(entry.Name())
		if suffix == segment.SnapshotSuffix && offset > base || entry.Name() == partlog.ManifestFile {
			err = errors.Join(err, o.setAside(p.FS, path.Join(p.Dir, entry.Name())))
		}
	}
	return err
}

func (p *Plan) replace(s segmentFile, o Options) error {
	name := p.path(s.base, segment.LogSuffix)
	temporary := name + segment.CleanedSuffix // a broker removes such files at start
	if err := ignoreMissing(p.FS.Remove(temporary)); err != nil {
		return err
	}
	if err := copyFile(p.FS, name, name+o.OriginalSuffix(), s.size); err != nil {
		return err
	}
	if err := createFile(p.FS, temporary, func(w io.Writer) error { return p.writeSalvaged(w, s, o) }); err != nil {
		return err
	}
	for _, suffix := range []string{segment.OffsetSuffix, segment.TimeSuffix} {
		if err := o.setAside(p.FS, p.path(s.base, suffix)); err != nil {
			return err
		}
	}
	if err := p.FS.SyncDir(p.Dir); err != nil {
		return err
	}
	if err := errors.Join(p.FS.Rename(temporary, name), p.FS.SyncDir(p.Dir)); err != nil {
		return err
	}
	// Last, because a repeated run needs it to recognize the aborts whose markers are lost.
	return o.setAside(p.FS, p.path(s.base, segment.TxnSuffix))
}

func (p *Plan) writeSalvaged(w io.Writer, s segmentFile, o Options) error {
	next := s.base
	err := p.walk(s, func(b record.Batch) error {
		if i := slices.IndexFunc(p.Transactions, func(t Transaction) bool { return t.contains(b) }); i >= 0 {
			if p.Transactions[i].Aborted || !o.KeepUndecided {
				return nil
			}
			batchscan.ClearTransactional(b)
		}
		next = b.NextOffset()
		_, err := w.Write(b)
		return err
	}, func(vfs.File, Range) {})
	if err == nil && next < s.end {
		_, err = w.Write(batchscan.Placeholder(s.end-1, p.epochs.ForOffset(s.end-1)))
	}
	return err
}
