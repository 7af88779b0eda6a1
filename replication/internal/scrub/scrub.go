// Package scrub verifies a broker's partition logs in the background and repairs damaged ranges
// from other replicas. Package batchscan decides what is damaged.
//
// A damaged range goes through these steps:
//
//  1. A pass over all logs, or a probe that a reader prompted, finds it (pass.go, verify.go).
//  2. The log quarantines it, so that it is not served, and the replica resigns (incident.go).
//  3. Its offsets are fetched from any replica that has them, and verified (source.go).
//  4. The bytes are replaced and verified on disk, and the quarantine is lifted (repair.go).
//
// A pass also compares each compacted log with another replica's, by content (divergence.go).
//
// All work happens in Step, on one goroutine. Run only calls Step and sleeps.
package scrub

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/internal/clock"
	"sluice/internal/wake"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/storage/batchscan"
	"sluice/storage/compact"
	"sluice/storage/partlog"
	"sluice/storage/vfs"
)

// Replica is a local replica. Values for the same replica must compare equal.
type Replica interface {
	Topic() string
	TopicID() uuid.UUID
	Index() int32
	Log() *partlog.Log
	// Gone returns an error if the replica is deleted, offline or otherwise not to be verified.
	Gone() error
	// Peers lists the other live brokers that have a replica, ISR members first.
	Peers() []metadata.BrokerID
	// Compacted reports whether compaction may have removed records at or above offset.
	Compacted(offset int64) bool
	// GapAccepted reports whether a missing record was given up for good.
	GapAccepted(offset int64) bool
	// Copies returns the reader of the log's copies in tiered storage, or nil if it has none.
	Copies() func(offset int64, maxBytes int, waitMs int64) ([]byte, error)
	// ResetCleaner waits until no compaction runs on the quarantined log, and durably marks the
	// whole log as not yet compacted.
	ResetCleaner() error
	Resign(reason error)
	Reinstate()
	Compactable
}

// Config holds the dynamic settings.
type Config struct {
	IntervalMs     int64 // sluice.scrub.interval.ms; negative disables passes
	BytesPerSecond int64 // sluice.scrub.bytes.per.second
}

// Options are a Scrubber's dependencies.
type Options struct {
	// Replicas lists the usable replicas, ordered by topic and partition.
	Replicas func() []Replica
	Request  func(ctx context.Context, to metadata.BrokerID, request kmsg.Request) (kmsg.Response, error)
	Config   func() Config
	FS       vfs.FS
	Dir      string      // holds CursorFile
	Clock    clock.Clock // nil means the system clock
	Log      *zap.Logger
}

// Stats is a snapshot for metrics. Counters start at zero with the process.
type Stats struct {
	Passes, Bytes, Repairs int64
	LastPassMs             int64 // when the last pass ended, in Unix milliseconds; 0 if none has
	Damaged                []DamagedFile
	Comparisons            int64 // that were completed
	Diverged               []Divergence
}

// DamagedFile summarizes the quarantined ranges of one segment.
type DamagedFile struct {
	Topic                   string
	Partition               int32
	File                    string
	FirstOffset, LastOffset int64 // inclusive, around all ranges
	Offsets                 int64 // inside the ranges
}

// Scrubber verifies and repairs logs. Suspect, SuspectLog, FailedToRepair and Stats are safe for concurrent use.
type Scrubber struct {
	options Options
	wake    wake.Signal

	// Owned by the goroutine that calls Step.
	started   bool
	pass      pass
	incidents []*incident
	checks    checks
	throttle  compact.Throttle
	pausedTo  int64 // by the throttle
	scanner   batchscan.Scanner
	batches   []batchscan.Batch

	probes probeQueue

	mu         sync.Mutex // guards the rest
	stats      Stats
	unrepaired []Replica
}

// New returns a Scrubber. It reads nothing before the first Step.
func New(o Options) *Scrubber {
	o.Clock = clock.OrSystem(o.Clock)
	return &Scrubber{options: o, wake: wake.NewSignal()}
}

// maxSleepMs bounds how long a config change goes unnoticed.
const maxSleepMs = 30_000

// Run calls Step until ctx ends, and then SaveCursor.
func (s *Scrubber) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		if sleep := s.Step(ctx); sleep > 0 {
			timer := s.options.Clock.AfterFunc(sleep, s.wake.Notify)
			select {
			case <-ctx.Done():
			case <-s.wake:
			}
			timer.Stop()
		}
	}
	s.SaveCursor()
	return nil
}

// Step runs the repairs that are due and verifies one window each for a probe, the pass and a comparison.
// It returns the time until more work is due.
func (s *Scrubber) Step(ctx context.Context) time.Duration {
	if !s.started {
		s.started, s.pass.startedMs = true, s.nowMs()
		s.resumeIncidents()
	}
	s.stepIncidents(ctx)
	if s.nowMs() >= s.pausedTo {
		s.stepProbe(ctx)
		s.stepPass(ctx)
		s.stepChecks(ctx)
	}
	now := s.nowMs()
	sleepMs := s.untilPassMs()
	if !s.probes.empty() {
		sleepMs = 0
	}
	if sleepMs > 0 {
		s.scanner, s.batches = batchscan.Scanner{}, nil // an idle scrubber holds no buffers
	}
	sleepMs = min(sleepMs, s.untilCheckMs())
	sleepMs = min(max(sleepMs, s.pausedTo-now), maxSleepMs)
	for _, in := range s.incidents {
		sleepMs = min(sleepMs, in.dueMs-now)
	}
	return time.Duration(max(sleepMs, 0)) * time.Millisecond
}

// Suspect schedules the verification of about that many bytes from offset on, ahead of the pass.
// One request per replica waits at a time. Suspect does not block.
func (s *Scrubber) Suspect(r Replica, offset, bytes int64) {
	s.probes.push(probe{probeKey{r, false}, offset, bytes})
	s.wake.Notify()
}

// SuspectLog is Suspect for damage at an unknown offset.
func (s *Scrubber) SuspectLog(r Replica) {
	s.probes.push(probe{probeKey{r, true}, 0, math.MaxInt64})
	s.wake.Notify()
}

// Suspected delivers when a suspicion has made the next Step due at once.
func (s *Scrubber) Suspected() <-chan struct{} { return s.wake }

// Stats returns the counters and the damage that is not yet repaired.
func (s *Scrubber) Stats() Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stats
}

// FailedToRepair reports whether the last attempt has left damage in a replica.
func (s *Scrubber) FailedToRepair(r Replica) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Contains(s.unrepaired, r)
}

func (s *Scrubber) updateStats(update func(*Stats)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	update(&s.stats)
}

// nowMs returns monotonic milliseconds.
func (s *Scrubber) nowMs() int64 { return s.options.Clock.Elapsed().Milliseconds() }

func (s *Scrubber) logger(r Replica) *zap.Logger {
	return s.options.Log.With(zap.String("topic", r.Topic()), zap.Int32("partition", r.Index()))
}
