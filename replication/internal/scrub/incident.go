package scrub

import (
	"context"
	"errors"
	"slices"

	"go.uber.org/zap"

	"sluice/replication/partition"
	"sluice/storage/batchscan"
	"sluice/storage/segment"
)

const (
	firstRetryMs = 250
	maxRetryMs   = 60_000
	// handoverMs keeps a repaired replica resigned until the controller has moved leadership. The
	// new leader epoch restarts followers that stopped fetching at the damage.
	handoverMs = 2000

	logEveryAttempts = 10
	maxLoggedRanges  = 10 // per segment
)

// ErrDamaged is the reason with which a replica resigns until its repair is complete.
var ErrDamaged = errors.New("the log has a damaged segment")

// incident tracks a replica from the discovery of damage until it is electable again.
type incident struct {
	replica  Replica
	dueMs    int64
	attempts int
	// resynchronized is set once a segment may have been replaced with a peer's. The log is then compared
	// with the peer's before the incident ends, and verifications counts those comparisons.
	resynchronized bool
	verifications  int
	// mixed is set from the first segment of a resynchronization to its last. If one has failed in between, only
	// another makes the log right, however its damage is repaired.
	mixed bool
	// givenUp is set at the start if `sluice repair` has removed records, until restoreGivenUp is done.
	givenUp []batchscan.Offsets
}

// resumeIncidents picks up the quarantines that logs loaded from disk, and what `sluice repair` has given up.
func (s *Scrubber) resumeIncidents() {
	for _, r := range s.options.Replicas() {
		if givenUp := s.givenUp(r); len(givenUp) > 0 {
			s.incidents = append(s.incidents, &incident{replica: r, dueMs: s.nowMs(), givenUp: givenUp})
		}
		if len(r.Log().Quarantined()) > 0 {
			s.openIncident(r)
		}
	}
}

func (s *Scrubber) openIncident(r Replica) {
	if !slices.ContainsFunc(s.incidents, func(in *incident) bool { return in.replica == r }) {
		s.incidents = append(s.incidents, &incident{replica: r, dueMs: s.nowMs()})
	}
	s.publishDamage()
}

func (s *Scrubber) stepIncidents(ctx context.Context) {
	if len(s.incidents) == 0 {
		return
	}
	s.incidents = slices.DeleteFunc(s.incidents, func(in *incident) bool {
		return in.replica.Gone() != nil || s.nowMs() >= in.dueMs && s.attempt(ctx, in)
	})
	s.publishDamage()
}

// attempt tries to repair a replica. It reports whether the incident is over.
func (s *Scrubber) attempt(ctx context.Context, in *incident) (over bool) {
	r := in.replica
	if len(r.Log().Quarantined()) == 0 {
		return s.conclude(ctx, in)
	}
	peers := s.peersOf(r, partition.ReadUncommitted)
	if len(peers) > 0 {
		r.Resign(ErrDamaged)
	}
	peers = append(peers, remoteOf(r)...) // after the decision above: it cannot take over
	for _, damaged := range r.Log().Quarantined() {
		file := damaged.LogPath()
		err := s.repair(ctx, in, peers, damaged.BaseOffset())
		if err == nil {
			s.logger(r).Info("repaired segment", zap.String("file", file))
			s.updateStats(func(stats *Stats) { stats.Repairs++ })
		} else if in.attempts%logEveryAttempts == 0 && ctx.Err() == nil && r.Gone() == nil {
			s.logUnrepaired(r, damaged, err)
		}
	}
	if len(r.Log().Quarantined()) == 0 {
		in.attempts, in.dueMs = 0, s.nowMs()+handoverMs
	} else {
		s.backOff(in)
	}
	return false
}

// conclude does what remains for a log without damage, and reports whether the replica is electable again.
func (s *Scrubber) conclude(ctx context.Context, in *incident) (over bool) {
	if in.mixed {
		if err := s.resynchronize(ctx, in); err != nil {
			s.backOff(in)
			return false
		}
	}
	if in.givenUp != nil {
		if restored := s.restoreGivenUp(ctx, in); !restored {
			s.backOff(in)
			return false
		}
		in.givenUp = nil
	}
	if in.resynchronized {
		if trusted := s.verifyResynchronized(ctx, in); !trusted {
			in.dueMs = s.nowMs() + catchUpMs
			return false
		}
	}
	in.replica.Reinstate()
	return true
}

func (s *Scrubber) backOff(in *incident) {
	in.dueMs = s.nowMs() + min(int64(firstRetryMs)<<min(in.attempts, 10), maxRetryMs)
	in.attempts++
}

func (s *Scrubber) logUnrepaired(r Replica, damaged *segment.Segment, err error) {
	damage := damaged.Quarantined()
	for _, d := range damage[:min(len(damage), maxLoggedRanges)] {
		s.logger(r).Error("cannot repair damaged range; retrying. If no replica has a copy, "+
			"stop the broker and restore the file or run `sluice repair` on its directory",
			append(damageFields(damaged, d), zap.Error(err))...)
	}
}

func damageFields(s *segment.Segment, d segment.Damage) []zap.Field {
	return []zap.Field{
		zap.String("file", s.LogPath()), zap.Int64("first_offset", d.FirstOffset), zap.Int64("last_offset", d.EndOffset-1),
		zap.Int64("position", d.Position), zap.Int64("bytes", d.Bytes()), zap.String("reason", d.Reason),
	}
}

func (s *Scrubber) publishDamage() {
	var files []DamagedFile
	var unrepaired []Replica
	for _, in := range s.incidents {
		if in.attempts > 0 {
			unrepaired = append(unrepaired, in.replica)
		}
		for _, damaged := range in.replica.Log().Quarantined() {
			f := DamagedFile{Topic: in.replica.Topic(), Partition: in.replica.Index(), File: damaged.LogPath()}
			for i, d := range damaged.Quarantined() {
				if i == 0 {
					f.FirstOffset = d.FirstOffset
				}
				f.LastOffset = d.EndOffset - 1
				f.Offsets += d.EndOffset - d.FirstOffset
			}
			files = append(files, f)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stats.Damaged, s.unrepaired = files, unrepaired
}
