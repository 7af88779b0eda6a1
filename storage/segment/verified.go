package segment

// Damage reaches the page cache when a page is read from the disk again, which nothing reports. So a batch
// that was valid once proves nothing later, and each read verifies its batches. But a second check within
// moments would see the same pages. A segment therefore remembers briefly what was appended or verified,
// which makes the check free for consumers at the tail, and shares it among those of one backlog.

import (
	"runtime"
	"slices"
	"sync"

	"sluice/protocol/record"
	"sluice/storage/batchscan"
	"sluice/storage/vfs"
)

const (
	// VerifiedForMs is how long a batch needs no further check.
	VerifiedForMs = 2000
	// runMs is how long a run grows. All of it expires with its first batch.
	runMs = VerifiedForMs / 8
	// maxRuns is enough for a writer and seven groups of readers at different positions.
	maxRuns = 64
)

// A verifiedRun is consecutive batches that were valid at sinceMs or later.
type verifiedRun struct {
	from, to   int64 // positions
	nextOffset int64 // after the last batch
	sinceMs    int64
}

// youngerThan is false after the clock was set back.
func (r *verifiedRun) youngerThan(ageMs, nowMs int64) bool {
	return r.sinceMs <= nowMs && nowMs-r.sinceMs < ageMs
}

// verifiedRuns is safe for concurrent use.
type verifiedRuns struct {
	mu   sync.Mutex
	runs []verifiedRun // the oldest first
}

// skip returns the run that continues an empty one as far as possible.
func (v *verifiedRuns) skip(at verifiedRun, nowMs int64) verifiedRun {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, r := range v.runs {
		if r.from <= at.to && at.to < r.to && r.youngerThan(VerifiedForMs, nowMs) {
			at.to, at.nextOffset = r.to, r.nextOffset
		}
	}
	return at
}

func (v *verifiedRuns) add(run verifiedRun) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for i := range slices.Backward(v.runs) {
		if r := &v.runs[i]; r.to == run.from && r.youngerThan(runMs, run.sinceMs) {
			r.to, r.nextOffset = run.to, run.nextOffset
			return
		}
	}
	v.runs = slices.DeleteFunc(v.runs, func(r verifiedRun) bool { return !r.youngerThan(VerifiedForMs, run.sinceMs) })
	if len(v.runs) == maxRuns {
		v.runs = slices.Delete(v.runs, 0, 1)
	}
	v.runs = append(v.runs, run)
}

func (v *verifiedRuns) reset() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.runs = nil
}

// NoteVerified tells Verify that the writer has verified the last bytes of the segment before their append.
func (s *Segment) NoteVerified(bytes, nowMs int64) {
	size := s.size.Load()
	s.verified.add(verifiedRun{size - bytes, size, s.NextOffset(), nowMs})
}

// Expected is what the rest of a log implies about some batches of a segment.
type Expected struct {
	FirstOffset int64 // no batch begins below it
	EndOffset   int64 // no batch ends above it
	Epochs      interface {
		ForOffset(offset int64) record.LeaderEpoch
	}
}

var verifiers = sync.Pool{New: func() any { return new(batchscan.Scanner) }}

// Verify checks the batches that begin in the positions [from, to), and returns to if all are valid.
// Otherwise it returns where the valid ones end, and a *record.Corrupt. That includes a failed read: a bad
// sector or a short file needs the same repair.
//
// It rejects nothing that the scrubber accepts, or no repair would ever let a consumer pass.
func (s *Segment) Verify(from, to int64, e Expected, nowMs int64) (intactTo int64, err error) {
	known := s.verified.skip(verifiedRun{to: from, nextOffset: e.FirstOffset}, nowMs)
	if known.to >= to {
		return to, nil
	}
	if !s.Buffered(known.to) {
		if _, err := s.log.acquire(); err != nil {
			return from, err
		}
		defer s.log.release()
		yieldBeforeBacklog(to - known.to)
	}
	scanner := verifiers.Get().(*batchscan.Scanner)
	defer verifiers.Put(scanner)
	last, reason, err := scanner.Intact(batchscan.Input{
		File: (*logReader)(s), Position: known.to, Size: s.IntactUntil(from, s.size.Load()),
		FirstOffset: known.nextOffset, EndOffset: e.EndOffset, Compacted: true,
		EpochAt: e.Epochs.ForOffset, EpochBefore: record.NoLeaderEpoch, EpochAfter: e.Epochs.ForOffset(e.EndOffset - 1),
	}, to)
	if vfs.Passing(err) { // the buffer was written meanwhile, and a lack of descriptors is no damage
		return from, err
	}
	if err != nil {
		last.EndPosition, reason = known.to, err.Error()
	}
	if last.EndPosition < to {
		return last.EndPosition, &record.Corrupt{Reason: FileName(s.baseOffset, LogSuffix) + ": " + reason, Position: int(last.EndPosition)}
	}
	s.verified.add(verifiedRun{known.to, last.EndPosition, last.NextOffset, nowMs})
	return to, nil
}

// yieldBeforeBacklog keeps other clients from waiting for the disk while a large range is read. This thread
// has usually just polled the network, and the Go runtime lets it block for 10 ms before another one
// polls. Yielding starts that one. A probe of whether the range is cached would be a read out of order,
// which disturbs the kernel's read-ahead.
func yieldBeforeBacklog(bytes int64) {
	const backlogBytes = 256 << 10
	if bytes >= backlogBytes {
		runtime.Gosched()
	}
}
