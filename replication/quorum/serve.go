package quorum

import "slices"

// serveFetch responds to a fetch, or delays it until there is something new.
func (c *Core) serveFetch(token Token, m FetchRequest) {
	refuse := func(e ErrorCode) {
		c.reply(token, FetchResponse{Known: c.known(e), HighWatermark: -1, LogStartOffset: c.log.start, ReadFrom: -1})
	}
	if m.MaxWaitMs < 0 || m.Offset < 0 || m.LastFetchedEpoch < 0 || m.LastFetchedEpoch > m.Epoch || m.Replica.ID == c.config.ID {
		refuse(InvalidRequest)
		return
	}
	l, e := c.leaderOnly(m.Epoch)
	if e != NoError {
		refuse(e)
		return
	}
	// This comes before noteFetch. A diverged replica has other records below its fetch offset, and
	// counting it would commit records that no majority has.
	at := c.log.locate(m.Offset, m.LastFetchedEpoch)
	if at != (position{}) {
		r := l.emptyFetchResponse(c)
		r.Diverging, r.Snapshot = at.diverging, at.snapshot
		c.reply(token, r)
		return
	}
	l.noteFetch(c, m)
	w := waitingFetch{token, m, c.nowMs + int64(m.MaxWaitMs)}
	switch {
	case l.tryComplete(c, w):
	case m.MaxWaitMs == 0 || len(l.waiting) >= maxWaitingFetches:
		c.reply(token, l.emptyFetchResponse(c))
	default:
		l.waiting = append(l.waiting, w)
	}
}

func (l *leader) emptyFetchResponse(c *Core) FetchResponse {
	return FetchResponse{Known: c.known(NoError), HighWatermark: l.knownHighWatermark(c), LogStartOffset: c.log.start, ReadFrom: -1}
}

// noteFetch updates a replica's progress from its fetch offset.
func (l *leader) noteFetch(c *Core, m FetchRequest) {
	p := l.progressOf(c, m.Replica)
	if p == nil {
		return
	}
	// locate has already rejected offsets beyond the log end.
	if m.Offset >= c.log.end {
		p.caughtUpMs = max(p.caughtUpMs, c.nowMs)
	} else if p.leaderEnd > 0 && m.Offset >= p.leaderEnd {
		p.caughtUpMs = max(p.caughtUpMs, p.fetchedMs)
	}
	p.leaderEnd, p.fetchedMs, p.end, p.acknowledged = c.log.end, max(p.fetchedMs, c.nowMs), m.Offset, true
	l.heardFrom(c, m.Replica)
	if l.voters[m.Replica.ID] == p {
		l.advance(c)
	}
}

// tryComplete responds if there are new records or a new high watermark.
func (l *leader) tryComplete(c *Core, w waitingFetch) bool {
	r := l.emptyFetchResponse(c)
	if w.request.Offset < c.log.end {
		r.ReadFrom, r.MaxBytes = w.request.Offset, w.request.MaxBytes
	} else if r.HighWatermark <= w.request.HighWatermark {
		return false
	}
	c.reply(w.token, r)
	return true
}

func (l *leader) completeWaiting(c *Core) {
	l.waiting = slices.DeleteFunc(l.waiting, func(w waitingFetch) bool { return l.tryComplete(c, w) })
}

// stepDown fails delayed fetches and the pending voter change with NOT_LEADER_OR_FOLLOWER.
func (l *leader) stepDown(c *Core) {
	for _, w := range l.waiting {
		c.reply(w.token, FetchResponse{Known: c.known(NotLeaderOrFollower), HighWatermark: -1, LogStartOffset: c.log.start, ReadFrom: -1})
	}
	l.waiting = nil
	l.finishChange(c, NotLeaderOrFollower, "")
}

// serveSnapshot validates the request. The driver adds the snapshot's bytes.
func (c *Core) serveSnapshot(m FetchSnapshotRequest) FetchSnapshotResponse {
	r := FetchSnapshotResponse{Snapshot: m.Snapshot, Position: m.Position, MaxBytes: m.MaxBytes}
	l, e := c.leaderOnly(m.Epoch)
	if e == NoError && (m.Snapshot.EndOffset == 0 || !slices.Contains(c.log.snapshots, m.Snapshot)) {
		e = SnapshotNotFound
	}
	if e == NoError && m.Position < 0 {
		e = PositionOutOfRange
	}
	r.Known = c.known(e)
	if e == NoError {
		l.heardFrom(c, m.Replica)
	}
	return r
}

// SnapshotTaken records a new local snapshot of committed records.
func (c *Core) SnapshotTaken(id SnapshotID) {
	c.log.snapshots = append(c.log.snapshots, id)
	c.states.forget(id.EndOffset)
}

// SnapshotsDeleted records that the snapshots and records before first were deleted.
func (c *Core) SnapshotsDeleted(first SnapshotID) { c.log.deleteBefore(first) }

// LogStartOffset is where the log begins, inclusive.
func (c *Core) LogStartOffset() int64 { return c.log.start }

// LatestSnapshot returns the newest snapshot, or the zero id if there is only the bootstrap
// snapshot.
func (c *Core) LatestSnapshot() SnapshotID { return c.log.latestSnapshot() }

// EpochAt returns the epoch of the last record before endOffset, which must be within the log.
func (c *Core) EpochAt(endOffset int64) SnapshotID {
	id := SnapshotID{endOffset, c.log.before}
	for _, s := range c.log.starts {
		if s.StartOffset < endOffset {
			id.Epoch = s.Epoch
		}
	}
	return id
}

// Followed reports whether this replica is a leader with other voters or observers.
func (c *Core) Followed() bool {
	l, ok := c.role.(*leader)
	if !ok {
		return false
	}
	l.forgetObservers(c)
	return len(l.voters)+len(l.observers) > 0
}

// CommittedInEpoch reports whether this leader has committed a record of its epoch, and so all
// earlier records.
func (c *Core) CommittedInEpoch() bool {
	l, ok := c.role.(*leader)
	return ok && l.committedInEpoch
}
