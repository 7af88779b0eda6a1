package cursor

// When a copy follows the source's log start offset. Queues and Kafka Streams delete what they have
// finished, and set no retention, so their copies would otherwise grow without limit. Any other copy may
// be the only place that keeps the purged records, so it follows only if the operator asks for that.

import "sluice/protocol/ext/mirror"

// Retention says which records a topic keeps. The zero value stands for configs that the source does not show.
type Retention struct {
	Delete, Compact bool  // cleanup.policy
	Ms, Bytes       int64 // negative for no limit
	// Consumed means that the topic's consumers delete the records that they have all finished.
	Consumed bool
}

// keepsNoMoreThan reports whether a copy is meant to have nothing that the source has deleted. Otherwise
// the operator has chosen to keep more here, or the source's configs are unknown.
func (r Retention) keepsNoMoreThan(source Retention) bool {
	within := func(ours, theirs int64) bool { return theirs < 0 || 0 <= ours && ours <= theirs }
	samePolicy := r.Delete && source.Delete && r.Compact == source.Compact
	return samePolicy && within(r.Ms, source.Ms) && within(r.Bytes, source.Bytes)
}

func (c *Cursor) followsPurges(local, source Retention) bool {
	if c.rules.FollowPurges == mirror.NoPurges || !local.keepsNoMoreThan(source) {
		return false
	}
	return source.Consumed || c.rules.FollowPurges == mirror.AllPurges
}

// noteStart follows each response of the copy.
func (c *Cursor) noteStart(start int64) {
	c.sourceStart = start
	if c.FirstSourceStart == nil && start >= 0 {
		c.FirstSourceStart = &start
		c.Changed = true
	}
}

// Purged returns the offset before which the source has deleted its records while it was mirrored, or 0.
func (c *Cursor) Purged() int64 {
	// A source that has always begun later may never have had the earlier records of a topic that has gone back.
	if c.FirstSourceStart == nil || c.sourceStart <= *c.FirstSourceStart {
		return 0
	}
	return c.sourceStart
}

// PurgeTo returns the offset before which the log is to delete its records, or 0.
func (c *Cursor) PurgeTo(local, source Retention) int64 {
	if !c.followsPurges(local, source) {
		return 0
	}
	return c.Purged()
}

// ExpireTo returns the offset before which the log is to delete its records, given that those before expired
// are beyond its retention. An operator who follows no purges wants the copy to outlast the source.
func (c *Cursor) ExpireTo(expired int64) int64 {
	if c.rules.FollowPurges == mirror.NoPurges {
		return 0
	}
	return min(expired, c.Purged())
}

// Restart returns Start if records that were copied may precede it, as after Described, and otherwise 0.
func (p *Progress) Restart() int64 {
	if p.FirstSourceStart == nil || p.Start <= *p.FirstSourceStart {
		return 0
	}
	return p.Start
}

// Described takes the response to DescribeTopic, which a cursor asks for at a gap.
func (c *Cursor) Described(local, source Retention, nowMs int64) {
	// Retention deletes records that no group has finished, so it must not be a possible cause.
	mayHaveExpired := source.Bytes >= 0 || source.Ms >= 0 && nowMs-c.CaughtUpMs >= source.Ms
	if !source.Consumed || mayHaveExpired || !c.followsPurges(local, source) {
		c.skip(c.gap)
		return
	}
	c.Start = c.gap.To // no group of the source needs those records, so the copy starts again after them
	c.Changed = true
	c.step = copying
}
