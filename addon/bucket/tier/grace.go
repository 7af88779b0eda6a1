package tier

// This file drives package grace. A review counts the time, and the task that deletes reads and stores the
// record.

import (
	"slices"
	"time"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/grace"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
)

// graceCount is a partition's grace period on the broker that deletes its segments. tracked.mu guards it.
type graceCount struct {
	// leaderEpoch is the one in which the count began; NoLeaderEpoch for a deleted partition. In any other,
	// another broker or a restore may have changed the stored record.
	leaderEpoch record.LeaderEpoch
	firstStart  int64 // the log start offset when the count began

	loaded             bool // the fields below are set
	current, stored    grace.Record
	countedAt, savedAt time.Duration // on Options.Clock
}

// graceStatus is the result of countGrace.
type graceStatus struct {
	released []*catalog.Segment // whose deletion should begin
	due      bool               // the record must be read or stored
}

// countGrace brings the partition's record up to date with a situation.
func (s *Service) countGrace(p *tracked, v *situation) graceStatus {
	obsolete := v.obsolete()
	p.mu.Lock()
	defer p.mu.Unlock()
	if !v.responsible() || v.GraceMs <= 0 {
		p.grace = nil
		return graceStatus{released: obsolete}
	}
	// A log that has lost records has also forgotten its deletions. The stored record keeps them for its restore.
	if v.leads && v.Continued() {
		p.grace = nil
		return graceStatus{}
	}
	if p.grace == nil || p.grace.leaderEpoch != v.leaderEpoch {
		p.grace = &graceCount{leaderEpoch: v.leaderEpoch, firstStart: v.LogStartOffset}
	}
	g, now := p.grace, s.o.Clock.Elapsed()
	if g.loaded {
		elapsed := (now - g.countedAt).Truncate(time.Millisecond)
		g.current = g.current.Update(v.graceView(obsolete, elapsed))
		g.countedAt += elapsed
	}
	over := g.current.Released()
	status := graceStatus{released: slices.DeleteFunc(obsolete, func(c *catalog.Segment) bool { return !over[c.ID] })}
	kept := len(v.Remote.Copies) > 0 || slices.ContainsFunc(v.Remote.Changing, func(c *catalog.Segment) bool { return c.State < catalog.Deleting })
	status.due = kept && (!g.loaded || g.current.MustSave(g.stored, (now-g.savedAt).Milliseconds()))
	return status
}

func (v *situation) graceView(obsolete []*catalog.Segment, elapsed time.Duration) grace.View {
	view := grace.View{
		ElapsedMs: elapsed.Milliseconds(), GraceMs: v.GraceMs, LogStartOffset: v.LogStartOffset, Witness: v.witness(), History: v.History,
	}
	if v.orphaned {
		view.LogStartOffset = grace.NoOffset
	}
	for _, c := range obsolete {
		view.Obsolete = append(view.Obsolete, c.ID)
	}
	return view
}

// witness returns the last copy with deleted records, which stays in the store at least as long as the others.
// If the store has only replaced records below the log start offset, a restore must leave out those.
func (v *situation) witness() (id uuid.UUID) {
	for _, c := range slices.Backward(v.Remote.CopiesBefore(v.LogStartOffset)) {
		switch {
		case v.ValidTo(c) > c.StartOffset:
			return c.ID
		case id == uuid.Zero && c.EndOffset <= v.LogStartOffset:
			id = c.ID
		}
	}
	return id
}

// loadGrace reads the partition's record, unless this broker has it.
func (s *Service) loadGrace(p *tracked, v *situation) error {
	p.mu.Lock()
	g := p.grace
	needed := g != nil && !g.loaded
	p.mu.Unlock()
	if !needed {
		return nil
	}
	ctx, cancel := s.withTimeout(s.ctx)
	defer cancel()
	stored, found, err := backup.ReadGrace(ctx, s.o.Store, Generation(s.o.Image()), p.key)
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !found {
		stored.LogStartOffset = FirstDeleted(v.Remote, g.firstStart)
	}
	g.loaded = true
	g.current = stored
	g.stored = stored
	g.countedAt = s.o.Clock.Elapsed()
	g.savedAt = g.countedAt
	return nil
}

// FirstDeleted stands in for the log start offset of a missing record: it returns where the finished copies
// begin if one of them ends by a log start offset, and otherwise that offset.
func FirstDeleted(remote *catalog.Partition, logStartOffset int64) int64 {
	for _, c := range remote.CopiesBefore(logStartOffset) {
		if c.EndOffset <= logStartOffset {
			return c.StartOffset
		}
	}
	return logStartOffset
}

// saveGrace stores the partition's record, if that is due.
func (s *Service) saveGrace(p *tracked) error {
	now := s.o.Clock.Elapsed()
	p.mu.Lock()
	g := p.grace
	if g == nil || !g.loaded || !g.current.MustSave(g.stored, (now-g.savedAt).Milliseconds()) {
		p.mu.Unlock()
		return nil
	}
	current := g.current
	p.mu.Unlock()
	s.o.Replicas.SaveLogStartOffsets() // or a restart would undo the deletion
	ctx, cancel := s.withTimeout(s.ctx)
	defer cancel()
	if err := backup.PutGrace(ctx, s.o.Store, Generation(s.o.Image()), p.key, current); err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	g.stored = current
	g.savedAt = now
	return nil
}
