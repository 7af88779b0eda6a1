package replica

import (
	"errors"

	"go.uber.org/zap"

	"sluice/internal/memory"
	"sluice/replication/internal/cleaner"
	"sluice/replication/internal/scrub"
)

// CleanerConfig holds the compaction settings, each with the meaning of its Kafka key.
type CleanerConfig struct {
	Enable              bool    // log.cleaner.enable
	Threads             int     // log.cleaner.threads: logs that are compacted at the same time
	BackoffMs           int64   // log.cleaner.backoff.ms
	DedupeBufferBytes   int64   // log.cleaner.dedupe.buffer.size, of all threads together
	LoadFactor          float64 // log.cleaner.io.buffer.load.factor
	IOBufferBytes       int     // log.cleaner.io.buffer.size, of all threads together
	IOMaxBytesPerSecond float64 // log.cleaner.io.max.bytes.per.second, of all threads together
	ReplicaWaitMs       int64   // sluice.compaction.replica.wait.ms
}

// CleanerState describes the progress of compaction.
type CleanerState struct {
	DirtiestRatio float64        // the largest dirty ratio of any compacted log, from 0 to 1
	LastRunMs     int64          // when the cleaner last looked for a log to compact, ms since 1970; 0 = never
	Uncleanable   map[string]int // uncleanable partitions by log directory
	Logs          int64          // compactions since the start
	ReadBytes     int64          // includes the pass that builds the offset map
	WrittenBytes  int64
	ReadRecords   int64
	KeptRecords   int64
}

// Cleaner returns the progress of compaction.
func (s *Set) Cleaner() CleanerState {
	stats := s.cleaner.Stats()
	state := CleanerState{
		DirtiestRatio: stats.DirtiestRatio, LastRunMs: stats.LastRunMs, Uncleanable: map[string]int{},
		Logs: stats.Compactions, ReadBytes: stats.ReadBytes, WrittenBytes: stats.WrittenBytes,
		ReadRecords: stats.ReadRecords, KeptRecords: stats.KeptRecords,
	}
	for _, d := range s.dirs {
		state.Uncleanable[d.Path()] = 0
	}
	for _, l := range stats.Uncleanable {
		state.Uncleanable[l.(cleanerLog).directory().Path()]++
	}
	return state
}

func newCleaner(s *Set) *cleaner.Cleaner {
	return cleaner.New(cleaner.Options{
		Config:     func() cleaner.Config { return cleaner.Config(s.options.Broker().Cleaner) },
		Logs:       s.cleanerLogs,
		Checkpoint: func() { s.checkpointer.writeAll(cleanedOffsets) },
		NowMs:      func() int64 { return s.options.NowMs() },
		Clock:      s.options.Clock,
		Memory:     s.options.Memory.Pool(memory.Cleaner),
	})
}

// cleanerLogs returns the compacted logs. It leaves out full directories: compaction needs space
// before it frees any.
func (s *Set) cleanerLogs() (logs []cleaner.Log) {
	full := map[*directory]bool{}
	for _, d := range s.dirs {
		full[d] = d.offlineError() != nil || s.full(d)
	}
	for r := range s.table.eachUsable {
		if r.config.Load().Log.Compact && !full[r.directory()] {
			logs = append(logs, cleanerLog{r})
		}
	}
	return logs
}

// cleanerLog adapts a replica to cleaner.Log.
type cleanerLog struct{ *Replica }

// State implements cleaner.Log.
func (l cleanerLog) State() (cleaner.LogState, bool) {
	config := l.config.Load()
	if !config.Log.Compact || l.move.Load() != nil {
		return cleaner.LogState{}, false
	}
	return cleaner.LogState{
		Log: l.log(), Config: &config.Log, Policy: config.Compaction,
		HighWatermark: l.HighWatermark(), CleanedTo: &l.cleanedTo,
	}, true
}

// Persist implements cleaner.Log.
func (l cleanerLog) Persist(end int64) bool {
	if err := l.flushTo(end); err != nil {
		l.Report("flush before compaction", err)
		return false
	}
	covered := func() bool { return l.set.checkpointer.written(recoveryPoints, l.Replica) >= end }
	// A write visits all logs, and usually covers the other logs of the round too.
	if !covered() {
		l.set.checkpointer.writeAll(recoveryPoints)
	}
	return covered()
}

// Report implements cleaner.Log.
func (l cleanerLog) Report(attempt string, err error) { l.set.report(l.Replica, attempt, err) }

// Logger implements cleaner.Log.
func (l cleanerLog) Logger() *zap.Logger { return l.logger() }

// Quarantined implements cleaner.Log. The scrubber may rewrite segments until it reinstates the replica.
func (l cleanerLog) Quarantined() bool {
	return l.quarantined() || errors.Is(l.Resigned(), scrub.ErrDamaged)
}

// Scrub implements cleaner.Log.
func (l cleanerLog) Scrub() { l.scrubLog() }
