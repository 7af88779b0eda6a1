package partlog

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"sluice/protocol/record"
	"sluice/storage/epoch"
	"sluice/storage/producer"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

const defaultProducerIDExpirationMs = 24 * 3600 * 1000

// sharedHandles is the default open-file cache. It is global because the descriptor limit is per
// process.
var sharedHandles = sync.OnceValue(func() *segment.Handles { return segment.NewHandles(vfs.FilesOfLogs()) })

// Open opens the log in a directory, which may be empty or missing. The error is a *Fault.
//
//  1. Complete or roll back an interrupted compaction, and remove leftover files.
//  2. Verify the indexes.
//  3. After an unclean shutdown, scan from the recovery point and remove the bad batches.
//  4. Verify the leader epochs and load the producer state.
func Open(o Options) (*Log, error) {
	l := &Log{fs: o.FS, dir: o.Dir, handles: o.Handles, background: o.Background, progress: o.Progress, jitterSeed: o.JitterSeed, spareBytes: o.SpareBytes, nowMs: o.NowMs}
	l.keepDir, l.salvage, l.knownGap = o.KeepDir, o.Salvage, o.KnownGap
	l.clock = o.Clock
	if l.clock == nil { // each check has expired by the next reading
		var readings atomic.Int64
		l.clock = func() int64 { return readings.Add(segment.VerifiedForMs) }
	}
	if o.Syncer != nil {
		l.buffers = o.Syncer.Buffers()
	}
	l.budget = o.Producers
	l.producers.SetLimit(l.budget.perLog())
	if l.handles == nil {
		l.handles = sharedHandles()
	}
	if o.Config == nil {
		o.Config = DefaultConfig()
	}
	l.config.Store(o.Config)
	l.expirationMs.Store(o.ProducerIDExpirationMs)
	if o.ProducerIDExpirationMs == 0 {
		l.expirationMs.Store(defaultProducerIDExpirationMs)
	}
	l.lastFlushMs.Store(o.NowMs)
	l.holesTo = o.CleanedTo
	if o.RecoveryPoint < 0 && (o.Config.Compact || o.CleanedTo > 0) {
		l.holesTo = math.MaxInt64
	}
	if err := l.open(o); err != nil {
		if l.segments.Load() != nil {
			l.closeFilesLocked()
		}
		return nil, &Fault{Op: "open", Path: o.Dir, Err: err}
	}
	// A first manifest for the active segment alone is not worth its file: after a crash that segment
	// is scanned regardless, and Close writes the manifest.
	if l.manifestSum != 0 || len(l.list()) > 1 || o.CleanShutdown {
		l.saveManifestLocked()
	}
	l.join(o)
	l.budget.join(l)
	return l, nil
}

// dirListing holds the contents of the partition directory.
type dirListing struct {
	vanished   []int64 // base offsets of indexes whose log file is gone without a trace
	segments   map[int64]segment.Files
	snapshots  []int64
	epochs     bool // there is a leader-epoch-checkpoint
	manifest   manifest
	quarantine bool // there is a QuarantineFile
	tiered     bool // there is a TieredFile
}

// scanDir lists the partition directory and removes leftover files.
func (l *Log) scanDir() (dirListing, error) {
	f := dirListing{segments: map[int64]segment.Files{}}
	if err := l.fs.MkdirAll(l.dir, 0o755); err != nil {
		return f, err
	}
	names, err := l.fs.ReadDir(l.dir)
	if err != nil {
		return f, err
	}
	if swapped, err := l.finishSwaps(names); err != nil {
		return f, err
	} else if swapped {
		names, err = l.fs.ReadDir(l.dir)
		if err != nil {
			return f, err
		}
	}
	var indexes, leftovers []string
	for _, entry := range names {
		name := entry.Name()
		if entry.IsDir() {
			continue
		}
		if name == epoch.FileName {
			f.epochs = true
			continue
		}
		f.quarantine = f.quarantine || name == QuarantineFile
		f.tiered = f.tiered || name == TieredFile
		if name == ManifestFile {
			f.manifest = l.readManifest()
			continue
		}
		offset, suffix, ok := segment.ParseFileName(name)
		if !ok {
			continue
		}
		switch {
		case strings.HasSuffix(suffix, segment.DeletedSuffix), strings.HasSuffix(suffix, segment.CleanedSuffix):
			leftovers = append(leftovers, name)
			continue
		case suffix == segment.SnapshotSuffix:
			f.snapshots = append(f.snapshots, offset)
			continue
		}
		stat, err := entry.Info()
		if err != nil {
			return f, err
		}
		files, known := f.segments[offset]
		if !known {
			files = segment.Files{Log: -1, Offsets: -1, Times: -1, Txns: -1}
		}
		switch suffix {
		case segment.LogSuffix:
			files.Log = stat.Size()
		case segment.OffsetSuffix:
			files.Offsets = stat.Size()
		case segment.TimeSuffix:
			files.Times = stat.Size()
		case segment.TxnSuffix:
			files.Txns = stat.Size()
		default:
			continue
		}
		if suffix != segment.LogSuffix {
			indexes = append(indexes, name)
		}
		f.segments[offset] = files
	}
	var orphans []string
	for _, name := range indexes {
		if base, suffix, _ := segment.ParseFileName(name); f.segments[base].Log < 0 {
			orphans = append(orphans, name)
			if suffix == segment.OffsetSuffix && !beingDeleted(names, base) {
				f.vanished = append(f.vanished, base)
			}
		}
	}
	maps.DeleteFunc(f.segments, func(_ int64, files segment.Files) bool { return files.Log < 0 })
	return f, l.removeLeftovers(orphans, leftovers)
}

// removeLeftovers durably removes orphaned indexes before the leftovers that explain them.
func (l *Log) removeLeftovers(orphans, leftovers []string) error {
	for i, name := range slices.Concat(orphans, leftovers) {
		if i > 0 && i == len(orphans) {
			if err := l.syncDirLocked(); err != nil {
				return err
			}
		}
		err := l.fs.Remove(path.Join(l.dir, name))
		if errors.Is(err, vfs.ErrInUse) && strings.HasSuffix(name, segment.DeletedSuffix) {
			continue // harmless until the next Open
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (l *Log) open(o Options) error {
	f, err := l.scanDir()
	if err != nil {
		return err
	}
	l.epochs = epoch.New(l.fs, l.dir)
	if f.epochs {
		if err := l.readEpochs(); err != nil {
			return err
		}
	}
	l.manifestSum = f.manifest.sum
	l.snapshots = producer.NewSnapshots(l.fs, l.dir, f.snapshots)
	l.snapshots.Damaged = l.reportSnapshot
	l.logStart.Store(max(o.LogStartOffset, 0))
	l.start.Store(l.logStart.Load())
	if f.tiered {
		l.saved = readStarts(l.fs, l.dir)
	}
	l.recoveryPoint.Store(max(o.RecoveryPoint, 0))
	bases := slices.Sorted(maps.Keys(f.segments))
	l.noteVanished(f.vanished, bases)
	if len(bases) == 0 {
		return l.openEmpty()
	}
	segments := make([]*segment.Segment, len(bases))
	for i, base := range bases {
		segments[i] = segment.Load(l.segmentOptionsLocked(base), f.segments[base])
	}
	l.publishLocked(segments)
	recovered, err := l.openSegments(f, o.CleanShutdown)
	if err != nil {
		return err
	}
	end := l.last().NextOffset()
	if end < l.start.Load() {
		// Files were lost: all remaining records are below the log start offset.
		return l.startOverLocked(l.start.Load())
	}
	l.end.Store(end)
	l.openStarts(max(l.start.Load(), l.list()[0].BaseOffset()))
	if o.CleanShutdown && !recovered {
		l.recoveryPoint.Store(end)
	}
	l.recoveryPoint.Store(min(l.recoveryPoint.Load(), end))
	if err := l.verifyEpochs(f.manifest); err != nil {
		return err
	}
	if f.quarantine {
		l.loadQuarantine()
	}
	return l.openProducers(recovered)
}

// openEmpty begins a log at its start offset. Nothing is written.
func (l *Log) openEmpty() error {
	start := l.start.Load()
	l.publishLocked([]*segment.Segment{l.newSegmentLocked(start)})
	l.end.Store(start)
	l.recoveryPoint.Store(start)
	l.producers.Reset(start)
	for _, at := range slices.Clone(l.snapshots.Offsets()) {
		if err := l.snapshots.Remove(at); err != nil {
			return err
		}
	}
	if err := l.resetStartsLocked(starts{start, start}); err != nil {
		return err
	}
	return l.epochs.TruncateFromEnd(start)
}

// openSegments checks all segments' indexes and, after an unclean shutdown, the batches from the
// recovery point on.
func (l *Log) openSegments(f dirListing, clean bool) (recovered bool, err error) {
	segments := l.list()
	last := len(segments) - 1
	scanFrom := max(floor(segments, l.recoveryPoint.Load()), 0)
	if clean {
		scanFrom = len(segments)
	}
	if err := l.verifyIndexes(f, scanFrom); err != nil {
		return false, err
	}
	if clean {
		s := l.last()
		rest, err := s.LoadEnd(l.config.Load().IndexIntervalBytes)
		if err != nil {
			return false, err
		}
		if rest > 0 {
			l.report(Recovery{SegmentBase: s.BaseOffset(), Repaired: fmt.Sprintf("%d bytes after the last complete batch, despite a clean shutdown", rest)})
			scanFrom = last
		}
		if flushed := l.recoveryPoint.Load(); flushed > s.BaseOffset() && flushed != s.NextOffset() {
			scanFrom = last // LoadEnd trusts the last header, which the checkpoint contradicts
		}
	}
	if scanFrom > last {
		return false, nil
	}
	return true, l.recoverFrom(scanFrom)
}

func (l *Log) report(r Recovery) {
	if l.progress != nil {
		r.Dir, r.File = l.dir, l.logPath(r.SegmentBase)
		l.progress(r)
	}
}

// recoverFrom scans segments[i:] and rebuilds their indexes, the epoch cache and the producer
// state. It truncates at the first bad batch or unexplained gap between segments, unless it can salvage the rest.
func (l *Log) recoverFrom(i int) error {
	segments := l.list()
	resume, err := l.loadProducersBefore(segments[i].BaseOffset())
	if err != nil {
		return err
	}
	onlyActive := i == len(segments)-1
	for ; i < len(segments); i++ {
		s := segments[i]
		scan := s.RecoverWith
		if onlyActive {
			scan = s.RecoverActive
		}
		l.report(Recovery{SegmentBase: s.BaseOffset(), SegmentsLeft: len(segments) - i})
		r := Recovery{SegmentBase: s.BaseOffset()}
		cut, err := scan(l.config.Load().IndexIntervalBytes, func(header record.Batch) error {
			if err := l.replayBatchLocked(header, s); err != nil {
				return err
			}
			return resume.after(header)
		}, func(f vfs.File, position, size int64) error {
			following, err := l.salvageTail(&r, s, f, position, size, segments[i+1:])
			if err != nil {
				return err
			}
			if len(following) == 0 {
				return l.keepTail(&r, s, f, position, size, segments[i+1:])
			}
			segments, onlyActive = slices.Concat(segments[:i+1], following), false
			l.publishLocked(segments)
			return s.Finish()
		})
		if err != nil {
			if r.KeptIn != "" { // the segment may be cut already, and the next Open would not know
				l.report(r)
			}
			return err
		}
		delete(l.unverified, s) // or the manifest would omit it, and a later loss of its end go unnoticed
		if err := resume.end(); err != nil {
			return err
		}
		l.producers.SetEndOffset(s.NextOffset())
		r.TruncatedBytes = cut
		if onlyActive && cut == 0 {
			// The usual case needs no sync: after another crash, recovery starts at the same segment
			// and repeats the removals. Whatever would change that syncs the directory first: a flush,
			// a roll, a truncation and, with this flag, a deletion.
			l.renamed = true
			return nil
		}
		if i == len(segments)-1 {
			if cut > 0 {
				l.report(r)
			}
			break
		}
		if r.Salvaged {
			l.report(r)
		} else if cut > 0 || !l.continuesAt(s, segments[i+1].BaseOffset()) {
			l.publishLocked(slices.Clone(segments[:i+1]))
			if err := l.dropSegments(&r, segments[i+1:]); err != nil {
				return err
			}
			r.SegmentsDropped = len(segments) - i - 1
			l.report(r)
			break
		}
		l.producers.SetEndOffset(segments[i+1].BaseOffset())
		if err := l.snapshots.Take(&l.producers); err != nil {
			return err
		}
		l.rolled = append(l.rolled, s)
	}
	// Make the removals durable against another crash.
	return l.syncDirLocked()
}

func (l *Log) reportSnapshot(offset int64, reason error) {
	l.report(Recovery{SegmentBase: offset, Repaired: fmt.Sprintf("%v; rebuilt from the log", reason)})
}

// openProducers loads the producer state, unless recovery has rebuilt it.
func (l *Log) openProducers(recovered bool) error {
	end := l.end.Load()
	if recovered {
		l.producers.SetEndOffset(end)
		return nil
	}
	if err := l.removeStraySnapshots(); err != nil {
		return err
	}
	return l.rebuildProducersLocked(end)
}

// removeStraySnapshots removes the producer snapshots that match no segment, except the one taken
// at shutdown.
func (l *Log) removeStraySnapshots() error {
	segments := l.list()
	isBase := func(offset int64) bool {
		i := floor(segments, offset)
		return i >= 0 && segments[i].BaseOffset() == offset
	}
	latest, _ := l.snapshots.Latest()
	for _, at := range slices.Clone(l.snapshots.Offsets()) {
		if isBase(at) || at == latest && at > l.last().BaseOffset() {
			continue
		}
		if err := l.snapshots.Remove(at); err != nil {
			return err
		}
	}
	return nil
}
