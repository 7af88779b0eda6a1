package group

// A log can lose its newest records while a group's offset beyond them survives. New records then get
// those offsets, and the group would skip them. The partition's leader reports where its log ended when
// it took over; see package afterloss.

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/ext/losswire"
	"sluice/protocol/record"
)

// skipped are the records that a group would skip, or has skipped, because of a stale offset. The zero
// value means that there are none.
type skipped struct {
	from, to int64 // to is the stale offset, and exclusive
	foundMs  int64
}

// skippedForMs is how long a group that has moved on is still known to have skipped records.
const skippedForMs = 24 * 60 * 60 * 1000

// CheckOffsets finds the offsets that were committed before a takeover, and are beyond the log's end at
// that time. It lowers those of consumers, which have read the lost records: a member's, and one with the
// leader epoch of such a record. An operator, a mirror or a restore may have set any other on purpose, so it
// only marks those.
//
// It fails with UNSTABLE_OFFSET_COMMIT while an open transaction has such an offset, but returns the others.
func (m *Machine) CheckOffsets(nowMs int64, topics []losswire.TopicTakeovers) (found []losswire.StaleOffset, _ machine.Effects, err error) {
	o := m.begin(nowMs)
	o.effects.Splittable = true
	unaware := map[string]bool{} // the groups whose running members cannot notice the loss
	for _, t := range topics {
		// A partition can have several takeovers. The lowest end counts, or a higher one would overwrite it.
		takeovers := slices.SortedFunc(slices.Values(t.Takeovers), func(a, b losswire.Takeover) int {
			return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.EndOffset, b.EndOffset))
		})
		for _, group := range sortedKeys(m.offsets.groupsOf[t.Name]) {
			var corrected *committedOffset // the last one
			for _, takeover := range takeovers {
				c := m.offsets.get(group, t.Name, takeover.Partition)
				if c == nil || c == corrected || differs(c.topicID, t.ID) || !c.isStaleAfter(takeover) {
					continue
				}
				corrected = c
				next := c.corrected(nowMs, takeover.EndOffset)
				if takeover.ConsumersOnly && !c.byMember {
					next.lost = nil // it may be an import, and the tool's retry would be ignored
				}
				lowered := next.offset < c.offset
				if lowered && c.leaderEpoch == noLeaderEpoch {
					unaware[group] = true
				}
				o.effects.Records = append(o.effects.Records, &offsetRecord{group: group, topic: t.Name, partition: takeover.Partition, offset: next})
				found = append(found, losswire.StaleOffset{
					Group: group, Topic: t.Name, Partition: takeover.Partition, Offset: c.offset, EndOffset: takeover.EndOffset, Lowered: lowered,
				})
			}
		}
		if m.offsets.hasStalePending(t) {
			err = kerr.UnstableOffsetCommit
		}
	}
	if len(unaware) > 0 {
		// Only after the commit, so that the members fetch the lowered offsets.
		o.effects.Settled = func(nowMs int64, _ error) machine.Effects { return m.removeMembers(nowMs, sortedKeys(unaware)) }
	}
	return found, o.effects, err
}

func (c *committedOffset) isStaleAfter(t losswire.Takeover) bool {
	if t.ConsumersOnly && !c.byMember && !t.MayHaveCut(record.LeaderEpoch(c.leaderEpoch)) {
		return false
	}
	// A leader reports a takeover again after a restart, which must not renew or narrow the mark.
	if c.isMarked() && c.skipped.from <= t.EndOffset {
		return false
	}
	// A later commit is of the records that the new leader has appended.
	return c.offset > t.EndOffset && cmp.Or(c.movedAtMs, c.committedAtMs) < t.BeforeMs
}

// isMarked reports whether the offset itself is stale, and the group has not moved on from it.
func (c *committedOffset) isMarked() bool {
	return c.skipped != (skipped{}) && c.skipped.to == c.offset
}

// A positionHolder is the sender of a commit, as far as a loss concerns it.
type positionHolder struct {
	isMember bool
	// joinedAtMs is 0 if it is unknown. A member has taken its positions after that time.
	joinedAtMs int64
}

func (m *Machine) positionHolderOf(groupID, memberID string) positionHolder {
	r := positionHolder{isMember: memberID != ""}
	switch g := m.groups[groupID].(type) {
	case *classicGroup:
		if member := g.byID[memberID]; member != nil {
			r.joinedAtMs = member.joinedAtMs
		}
	case managedGroup:
		if t := g.common().timeouts[memberID]; t != nil {
			r.joinedAtMs = t.joinedAtMs
		}
	}
	return r
}

// isLoweredFrom reports whether a commit repeats the one that c has replaced. librdkafka sends that when it
// closes before it has delivered a new record. c may be nil.
//
// A client that always sends the same epoch can reach that position again, by reading new records. So
// only a sender that may still hold the lost position counts, or every later one would lose its commit.
func (c *committedOffset) isLoweredFrom(offset int64, leaderEpoch int32, by positionHolder) bool {
	if c == nil || c.lost == nil || c.lost.offset != offset || c.lost.leaderEpoch != leaderEpoch {
		return false
	}
	if by.isMember {
		return by.joinedAtMs <= c.lost.untilMs
	}
	return !c.lost.late // only a member's late commit is lowered
}

// lostPosition is an offset after a lost record, with that record's leader epoch.
type lostPosition struct {
	offset      int64
	leaderEpoch int32
	late        bool  // it was committed after the takeover
	untilMs     int64 // a member that has joined later cannot have taken it
}

// lowerIfLost lowers a member's commit that is beyond the end of its own leader epoch, and so names a lost
// record. librdkafka keeps such a position until it delivers a new record, and can commit it at any time.
//
// A client that always sends the same epoch looks alike, unless it has joined after the takeover. But a
// lost position never moves, so that client loses one commit: its next one shows that it is reading new
// records. An operator's tool may send any epoch, so a commit that is no member's is only reported.
func (o *op) lowerIfLost(r *offsetRecord, by positionHolder) {
	c := r.offset
	if o.env.LostEpochEnd == nil || c.leaderEpoch < 0 {
		return
	}
	takeover, found := o.env.LostEpochEnd(c.topicID, r.partition, record.LeaderEpoch(c.leaderEpoch))
	endOffset := takeover.EndOffset
	if !found || c.offset <= endOffset || by.joinedAtMs > takeover.BeforeMs {
		return
	}
	previous := o.offsets.get(r.group, r.topic, r.partition)
	if previous != nil && (previous.offset > endOffset || previous.lost != nil && previous.lost.late) {
		return
	}
	if by.isMember {
		r.offset = c.corrected(o.nowMs, endOffset)
		r.offset.lost.late = true
		r.offset.lost.untilMs = takeover.BeforeMs
	}
	o.effects.Outside = append(o.effects.Outside, losswire.StaleOffset{
		Group: r.group, Topic: r.topic, Partition: r.partition, Offset: c.offset, EndOffset: endOffset, Lowered: by.isMember,
	})
}

// position returns the first offset that the group is not known to have read.
func (c *committedOffset) position() int64 {
	if c.skipped != (skipped{}) {
		return c.skipped.from
	}
	return c.offset
}

// corrected returns the commit that replaces a stale one.
func (c *committedOffset) corrected(nowMs, endOffset int64) *committedOffset {
	next, details := *c, *c.offsetDetails
	next.offsetDetails = &details
	// The record that has marked an offset is no commit, even if the group had members then.
	if byConsumer := c.byMember || c.leaderEpoch != noLeaderEpoch; !byConsumer || c.isMarked() {
		details.skipped = skipped{from: endOffset, to: c.offset, foundMs: nowMs}
		return &next
	}
	next.offset = endOffset
	next.leaderEpoch = noLeaderEpoch
	details.skipped = skipped{} // keepSkipped passes on an earlier mark that still holds
	// Without an epoch, the same offset can follow the new records.
	if c.leaderEpoch != noLeaderEpoch {
		details.lost = &lostPosition{offset: c.offset, leaderEpoch: c.leaderEpoch, untilMs: nowMs}
	}
	return &next
}

// keepSkipped passes the mark of the previous commit on to one that has not gone back for the records.
// An offset among them is no proof of that, because a consumer may have reset its position to the log's end.
func (c *committedOffset) keepSkipped(previous *committedOffset) {
	s := previous.skipped
	movedOn := c.skipped == (skipped{}) && c.offset > s.from
	if movedOn && c.committedAtMs-s.foundMs < skippedForMs {
		details := *c.offsetDetails
		details.skipped = s
		c.offsetDetails = &details
	}
}

func (s *offsetStore) hasStalePending(t losswire.TopicTakeovers) bool {
	for _, pending := range s.pending {
		for key, c := range pending {
			isStale := func(takeover losswire.Takeover) bool {
				return takeover.Partition == key.partition && c.isStaleAfter(takeover)
			}
			if key.topic == t.Name && slices.ContainsFunc(t.Takeovers, isStale) {
				return true
			}
		}
	}
	return false
}

// removeMembers makes the members of classic groups join again. They then give up their positions, which
// they would otherwise commit over the lowered offsets.
func (m *Machine) removeMembers(nowMs int64, ids []string) machine.Effects {
	o := m.begin(nowMs)
	for _, id := range ids {
		g := m.classic(id)
		if g == nil || len(g.members) == 0 {
			continue
		}
		for _, member := range slices.Clone(g.members) {
			g.removeMember(o, member, kerr.UnknownMemberID)
		}
		g.membersLeft(o, cause{event: offsetsLowered})
	}
	return o.effects
}

// StaleOffsets returns the offsets that CheckOffsets has marked, in order.
func (m *Machine) StaleOffsets() (all []losswire.StaleOffset) {
	for _, key := range slices.SortedFunc(maps.Keys(m.offsets.marked), comparePartitions) {
		s := m.offsets.get(key.group, key.topic, key.partition).skipped
		all = append(all, losswire.StaleOffset{Group: key.group, Topic: key.topic, Partition: key.partition, Offset: s.to, EndOffset: s.from})
	}
	return all
}

// hasMembers is !isEmpty, without a visit of each member.
func hasMembers(g group) bool {
	switch g := g.(type) {
	case *consumerGroup:
		return len(g.members) > 0
	case *streamsGroup:
		return len(g.members) > 0
	}
	return !isEmpty(g)
}

// skippedTag is "SLS", a tagged field of an offset's record that Kafka ignores.
const skippedTag = 0x534c53

func (s skipped) tags() (tags kmsg.Tags) {
	if s != (skipped{}) {
		tags.Set(skippedTag, kbin.AppendInt64(kbin.AppendInt64(kbin.AppendInt64(nil, s.from), s.to), s.foundMs))
	}
	return tags
}

// skippedIn ignores a malformed field.
func skippedIn(tags *kmsg.Tags) (found skipped) {
	tags.Each(func(tag uint32, value []byte) {
		r := kbin.Reader{Src: value}
		if s := (skipped{from: r.Int64(), to: r.Int64(), foundMs: r.Int64()}); tag == skippedTag && r.Ok() {
			found = s
		}
	})
	return found
}
