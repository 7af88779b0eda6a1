package partlog

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"sluice/internal/memory"
	"sluice/protocol/record"
	"sluice/storage/producer"
)

// minProducersPerLog is how many producers a log keeps, however many logs share a ProducerBudget.
const minProducersPerLog = 4

// A ProducerBudget bounds the producer state of all logs that are opened with it. Beyond its limit, the
// logs with the most producers forget their least recently active ones, so a flood of producers in one
// topic costs no other topic its state. A log looks a forgotten producer up when that writes again.
//
// It is safe for concurrent use.
type ProducerBudget struct {
	limit      int
	memory     *memory.Pool // charged for the logs' producerBytes; may be nil
	unverified func(UnverifiedBatch)

	entries  atomic.Int64 // the sum of the logs' countedProducers
	trimAt   atomic.Int64 // limit, or more if the last trim could not get below it
	trimming atomic.Bool  // set from the decision to trim until its end

	mu    sync.Mutex // guards the fields below; it is taken after a log's locks
	logs  map[*Log]struct{}
	stats ProducerStats // without Entries
}

// UnverifiedBatch is a batch that a log has appended although it may be a duplicate.
type UnverifiedBatch struct {
	Dir        string
	Offset     int64
	ProducerID record.ProducerID
}

// ProducerStats describes a ProducerBudget. An entry is one producer in one log.
type ProducerStats struct {
	Entries, Limit int64
	Forgotten      int64 // entries that were removed before they expired
	Searches       int64 // for a forgotten producer's last batches
	Unverified     int64 // see UnverifiedBatch

	LastForgotten, LastUnverified ProducerEvent
}

// ProducerEvent says in which log and when something has happened. It is zero if nothing has.
type ProducerEvent struct {
	Dir  string
	AtMs int64
}

// NewProducerBudget returns a budget for that much memory. It calls unverified with a log's lock held.
func NewProducerBudget(bytes int64, unverified func(UnverifiedBatch)) *ProducerBudget {
	b := &ProducerBudget{limit: int(max(bytes/producer.EntryBytes, minProducersPerLog)), unverified: unverified, logs: map[*Log]struct{}{}}
	b.stats.Limit = int64(b.limit)
	b.trimAt.Store(int64(b.limit))
	return b
}

// UseMemory makes the budget charge a pool. Call it before any other method.
func (b *ProducerBudget) UseMemory(pool *memory.Pool) { b.memory = pool }

// Stats returns the current figures.
func (b *ProducerBudget) Stats() ProducerStats {
	b.mu.Lock()
	defer b.mu.Unlock()
	stats := b.stats
	stats.Entries = b.entries.Load()
	return stats
}

func (b *ProducerBudget) record(change func(*ProducerStats)) {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	change(&b.stats)
}

// perLog is the limit of a single table. Without it, replaying one segment could exhaust the memory
// before a trim can see the log.
func (b *ProducerBudget) perLog() int {
	if b == nil {
		return 0
	}
	return b.limit
}

// join adds a log that has just been opened. It trims at once, because opening the next logs would
// otherwise outrun the trim.
func (b *ProducerBudget) join(l *Log) {
	if b == nil {
		return
	}
	l.countProducersLocked()
	b.mu.Lock()
	b.logs[l] = struct{}{}
	b.mu.Unlock()
	if b.claimTrim() {
		b.trim()
	}
}

func (b *ProducerBudget) leaveLocked(l *Log) {
	if b == nil {
		return
	}
	l.countProducersLocked()
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.logs, l)
}

// claimTrim reports whether the caller must call trim.
func (b *ProducerBudget) claimTrim() bool {
	return b != nil && b.entries.Load() > b.trimAt.Load() && b.trimming.CompareAndSwap(false, true)
}

// trim frees a quarter of the budget, so that it visits the logs only once for that many new entries.
// The caller holds no log's lock.
func (b *ProducerBudget) trim() {
	defer b.trimming.Store(false)
	b.mu.Lock()
	logs := slices.Collect(maps.Keys(b.logs))
	b.mu.Unlock()
	counts := make([]int, len(logs))
	for i, l := range logs {
		counts[i] = int(l.countedProducers.Load())
	}
	keep := max(largestShare(counts, b.limit*3/4), minProducersPerLog)
	left := 0
	for _, l := range logs {
		left += l.trimProducers(keep)
	}
	// Open transactions and the minimum of each log stay. If they fill the budget, every append would
	// start another trim that frees nothing.
	b.trimAt.Store(int64(max(b.limit, left+b.limit/8)))
}

// largestShare returns the highest cap on the counts that keeps their sum within total. It sorts counts.
func largestShare(counts []int, total int) int {
	slices.Sort(counts)
	left := total
	for i, n := range counts {
		if share := left / (len(counts) - i); n > share {
			return share
		}
		left -= n
	}
	return total
}

// trimProducers returns how many producers are left. It takes the lock only if there are too many.
func (l *Log) trimProducers(keep int) int {
	if n := int(l.countedProducers.Load()); n <= keep {
		return n
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed.Load() {
		l.producers.Trim(keep)
		l.countProducersLocked()
	}
	return int(l.countedProducers.Load())
}

// trimProducersIfDue runs after an append, without the lock. The trim may wait for another log's disk,
// so the append does not wait for it.
func (l *Log) trimProducersIfDue() {
	switch {
	case !l.budget.claimTrim():
	case l.background != nil:
		l.background(l.budget.trim)
	default:
		l.budget.trim()
	}
}

// countProducersLocked reports a change of the producer state to the budget.
func (l *Log) countProducersLocked() {
	if l.budget == nil {
		return
	}
	var n, bytes int64
	if !l.closed.Load() {
		n = int64(l.producers.Len())
		bytes = l.producers.Bytes()
	}
	if bytes != l.producerBytes {
		l.budget.memory.Charge(bytes - l.producerBytes)
		l.producerBytes = bytes
	}
	if before := l.countedProducers.Load(); n != before {
		l.countedProducers.Store(n)
		l.budget.entries.Add(n - before)
	}
	if trimmed := l.producers.TakeTrimmed(); trimmed > 0 {
		l.budget.record(func(s *ProducerStats) {
			s.Forgotten += int64(trimmed)
			s.LastForgotten = ProducerEvent{l.dir, max(l.nowMs, s.LastForgotten.AtMs)} // an idle log's clock lags
		})
	}
}

// newProducerTable returns an empty table with the log's limit.
func (l *Log) newProducerTable() *producer.Table {
	t := new(producer.Table)
	t.SetLimit(l.budget.perLog())
	return t
}

// recallProducerLocked restores the state of a client's producer if the log has forgotten it early.
// sure is false if the batch may be a duplicate that the producer state will not detect.
func (l *Log) recallProducerLocked(b record.Batch) (sure bool) {
	if !l.producers.MayHaveForgotten(b) {
		return true
	}
	l.budget.record(func(s *ProducerStats) { s.Searches++ })
	// Damaged old records must not stop new ones, so a failed read only makes the result unsure.
	sure, err := l.producers.Search(b, l.visitFrom)
	l.countProducersLocked()
	return sure && err == nil
}

func (l *Log) reportPossibleDuplicateLocked(b record.Batch) {
	if l.budget == nil {
		return
	}
	l.budget.record(func(s *ProducerStats) {
		s.Unverified++
		s.LastUnverified = ProducerEvent{l.dir, l.nowMs}
	})
	l.budget.unverified(UnverifiedBatch{l.dir, b.BaseOffset(), b.ProducerID()})
}

// visitFrom is the log's producer.Reader.
func (l *Log) visitFrom(from int64, visit func(header record.Batch) (bool, error)) error {
	segments := l.list()
	more := true
	for i := max(floor(segments, from), 0); i < len(segments) && more; i++ {
		err := segments[i].Visit(from, func(header record.Batch) (_ bool, err error) {
			more, err = visit(header)
			return more, err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
