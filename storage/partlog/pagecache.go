package partlog

// A heavy stream fills the page cache with records that its consumers have read, and evicts those of all
// other logs. And on a virtual machine that returns free memory to its host, a fresh page costs several
// times as much as one that was just freed. So a log drops the pages that all its readers have passed,
// but only while it takes megabytes a second and the disk is fast enough for a reader that comes later.

import (
	"slices"
	"sync"
)

const (
	// A log drops pages each time that it has grown by dropStepBytes, if that took at most dropStepMs.
	dropStepBytes = 4 << 20
	dropStepMs    = 1000
	// keptBytes stay behind the slowest reader, which may repeat a fetch.
	keptBytes = 8 << 20
	// readerMs is how long a reader counts after its last read. It outlasts a group's rebalance.
	readerMs = 60_000
	// maxReaders bounds the positions. With more, the log drops nothing.
	maxReaders = 16
)

type reader struct{ offset, atMs int64 }

// readers tracks where a log is being read. It is safe for concurrent use.
type readers struct {
	mu         sync.Mutex
	all        []reader // by offset
	consumedMs int64    // the last read of a consumer
	crowdedMs  int64    // the last read that found no room
}

// note moves the nearest position at or below offset there. Readers have no names, so two may exchange
// their positions, but one that falls behind all others gets its own.
func (r *readers) note(offset, nowMs int64, consumer bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if consumer {
		r.consumedMs = nowMs
	}
	for i, known := range slices.Backward(r.all) {
		if known.offset <= offset {
			r.all[i] = reader{offset, nowMs}
			return
		}
	}
	r.expireLocked(nowMs)
	if len(r.all) == maxReaders {
		r.crowdedMs = nowMs
		return
	}
	r.all = slices.Insert(r.all, 0, reader{offset, nowMs})
}

func (r *readers) expireLocked(nowMs int64) {
	r.all = slices.DeleteFunc(r.all, func(known reader) bool { return nowMs-known.atMs > readerMs })
}

// passed returns the offset below which no reader needs the records. Without a consumer, they are still to
// be read, however far the followers are.
func (r *readers) passed(nowMs int64) (offset int64, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.expireLocked(nowMs)
	recent := func(atMs int64) bool { return atMs != 0 && nowMs-atMs <= readerMs }
	if len(r.all) == 0 || !recent(r.consumedMs) || recent(r.crowdedMs) {
		return 0, false
	}
	return r.all[0].offset, true
}

// NoteReader records that a consumer or a follower reads from an offset. It does nothing unless the log
// has taken a heavy stream.
func (l *Log) NoteReader(offset int64, consumer bool) {
	if r := l.readers.Load(); r != nil {
		r.note(offset, l.clock(), consumer)
	}
}

// dropPagesLocked follows an append of bytes to the active segment.
func (l *Log) dropPagesLocked(bytes int64) {
	active := l.last()
	if size := active.Size(); size/dropStepBytes == (size-bytes)/dropStepBytes {
		return
	}
	nowMs := l.clock()
	heavy := nowMs-l.steppedMs <= dropStepMs
	l.steppedMs = nowMs
	if !heavy || !l.journal.OnFastDisk() || l.background == nil {
		return
	}
	l.readers.CompareAndSwap(nil, new(readers))
	if offset, ok := l.readers.Load().passed(nowMs); ok && offset > active.BaseOffset() {
		l.background(func() { active.DropPages(offset, keptBytes) })
	}
}
