package partition

import (
	"cmp"
	"slices"

	"sluice/protocol/ext/losswire"
	"sluice/protocol/record"
)

// BrokerEpoch identifies one registration of a broker. A restart invalidates a follower's known
// position, so the leader stores the epoch with it (KIP-903).
type BrokerEpoch int64

const (
	// AnyBrokerEpoch is sent by a replica that does not know its epoch. It matches any epoch.
	AnyBrokerEpoch BrokerEpoch = -1
	// noBrokerEpoch marks a follower that has not fetched in this leader epoch.
	noBrokerEpoch BrokerEpoch = -2
)

// Member is the state of a replica's broker in the cluster metadata.
type Member struct {
	Epoch BrokerEpoch
	// Serves is false while the broker is fenced or shutting down, and so cannot join the ISR.
	Serves bool
}

// Members finds a broker in the cluster's metadata; ok is false when it is not registered.
type Members func(BrokerID) (m Member, ok bool)

// follower is the leader's view of another replica. End offsets are exclusive; -1 means unknown.
type follower struct {
	id           BrokerID
	logEndOffset int64
	// logStartOffset of the follower's log, inclusive.
	logStartOffset int64
	// lastFetchMs is the time of the last fetch, leaderEndAtFetch the leader's log end offset then.
	lastFetchMs, leaderEndAtFetch int64
	// caughtUpMs is the last time the follower was at the leader's log end offset.
	caughtUpMs int64
	// brokerEpoch comes from the last fetch.
	brokerEpoch BrokerEpoch
	// session is that of the last fetch if the follower was caught up, otherwise nil.
	session  FetchSession
	slowness slowness
}

// FetchSession is a partition's entry in a follower's fetch session. The leader skips an idle
// partition when it serves the session, yet each such round shows that the follower is caught up.
type FetchSession interface {
	// LastFetchMs returns the time of the last such round, on the clock that measures lag.
	LastFetchMs() int64
}

// lastCaughtUpMs is caughtUpMs including the rounds that skipped the partition.
func (f *follower) lastCaughtUpMs() int64 {
	if f.session == nil {
		return f.caughtUpMs
	}
	return max(f.caughtUpMs, f.session.LastFetchMs())
}

const neverMs = 0 // earlier than any clock reading

// forgetFetches makes the follower show again that it keeps up.
func (f *follower) forgetFetches() {
	f.caughtUpMs, f.lastFetchMs, f.leaderEndAtFetch, f.session = neverMs, neverMs, -1, nil
}

// caughtUp reports whether the follower is caught up, or was within lagTimeMaxMs.
func (f *follower) caughtUp(leaderEndOffset, nowMs, lagTimeMaxMs int64) bool {
	return f.logEndOffset == leaderEndOffset || nowMs-f.lastCaughtUpMs() <= lagTimeMaxMs
}

// eligible reports whether the follower's broker may join the ISR.
func (f *follower) eligible(members Members) bool {
	m, ok := members(f.id)
	// A broker that has restarted since its last fetch may have lost the records that it had then.
	sameIncarnation := f.brokerEpoch == AnyBrokerEpoch || f.brokerEpoch == m.Epoch
	return ok && m.Serves && f.brokerEpoch != noBrokerEpoch && sameIncarnation
}

// assignFollowers updates the followers from the registration. A new leader epoch resets their
// fetch times, and their offsets unless keepOffsets. ISR members count as caught up now, which
// gives them lagTimeMaxMs to fetch.
func (s *State) assignFollowers(newEpoch, keepOffsets bool, logEndOffset, nowMs int64) {
	previous := s.followers
	s.followers = make([]follower, 0, max(0, len(s.registration.Replicas)-1))
	for _, id := range s.registration.Replicas {
		if id == s.local {
			continue
		}
		f := follower{id: id, logEndOffset: -1, logStartOffset: -1, leaderEndAtFetch: -1, caughtUpMs: neverMs, brokerEpoch: noBrokerEpoch}
		if i := slices.IndexFunc(previous, func(p follower) bool { return p.id == id }); i >= 0 {
			f = previous[i]
		}
		if newEpoch {
			if !keepOffsets {
				f.logEndOffset, f.logStartOffset, f.brokerEpoch = -1, -1, noBrokerEpoch
			}
			f.forgetFetches()
			if s.inSync(id) {
				f.caughtUpMs, f.lastFetchMs, f.leaderEndAtFetch = nowMs, nowMs, logEndOffset
			}
		}
		s.followers = append(s.followers, f)
	}
}

// FollowerFetch describes a follower's fetch that the leader has served.
type FollowerFetch struct {
	Broker BrokerID
	// BrokerEpoch is the follower's, or AnyBrokerEpoch if the request has none.
	BrokerEpoch BrokerEpoch
	// LeaderEpoch is the epoch in which the log was read.
	LeaderEpoch record.LeaderEpoch
	// FetchOffset is the end of the follower's log, exclusive; LogStartOffset its start.
	FetchOffset, LogStartOffset int64
	// Unsynced is the number of offsets before FetchOffset that the follower's disk may lack; see LogEndTag.
	Unsynced int64
	// LeaderEndOffset is where the leader's log ended just before the read.
	LeaderEndOffset int64
	NowMs           int64
	// Session is nil if the fetch is not incremental.
	Session FetchSession
	// History is nil once the follower has been served in this leader epoch.
	History *losswire.History
}

// FollowerFetched records a follower's position, which may let the high watermark advance, and
// reports whether its log start offset moved. It rejects a stale broker or leader epoch, and a
// broker outside the replica set. The latter gets *UnknownLeaderEpoch if it sent an epoch, since it
// may have a newer registration.
func (s *State) FollowerFetched(q FollowerFetch, asked record.LeaderEpoch, members Members) (startMoved bool, err error) {
	if q.LeaderEpoch != s.registration.LeaderEpoch { // the log may have been truncated and rewritten since the read
		return false, cmp.Or(CheckEpoch(asked, s.registration.LeaderEpoch), s.notLeader())
	}
	f := s.follower(q.Broker)
	if f == nil {
		if asked != record.NoLeaderEpoch {
			return false, &UnknownLeaderEpoch{Requested: asked, Current: s.registration.LeaderEpoch}
		}
		return false, s.notLeader()
	}
	// A fetch that was sent before the broker restarted would commit records that it may have lost.
	m, registered := members(q.Broker)
	sentBeforeRestart := q.BrokerEpoch != AnyBrokerEpoch && m.Epoch > q.BrokerEpoch
	if registered && m.Serves && sentBeforeRestart {
		return false, s.notLeader()
	}
	f.caughtUpMs, f.session = f.lastCaughtUpMs(), nil
	// A fetch at the log end offset proves that the follower is caught up now. A fetch at the
	// previous fetch's log end offset proves that it was caught up then.
	switch {
	case q.FetchOffset >= q.LeaderEndOffset:
		f.caughtUpMs, f.session = max(f.caughtUpMs, q.NowMs), q.Session
	case f.leaderEndAtFetch >= 0 && q.FetchOffset >= f.leaderEndAtFetch:
		f.caughtUpMs = max(f.caughtUpMs, f.lastFetchMs)
	}
	f.slowness.slow = f.slowness.slow && f.caughtUpMs <= f.slowness.excludedUntilMs
	startMoved = f.logStartOffset != q.LogStartOffset
	f.logEndOffset = q.FetchOffset - q.Unsynced // or a power failure could lose a committed record
	f.logStartOffset, f.brokerEpoch = q.LogStartOffset, q.BrokerEpoch
	f.leaderEndAtFetch = max(f.leaderEndAtFetch, q.LeaderEndOffset)
	f.lastFetchMs = max(f.lastFetchMs, q.NowMs)
	return startMoved, nil
}

func (s *State) notLeader() error {
	return &NotLeader{LeaderID: s.registration.Leader, LeaderEpoch: s.registration.LeaderEpoch}
}

// LowWatermark returns the smallest log start offset of the leader and the live followers.
func (s *State) LowWatermark(logStartOffset int64, alive func(BrokerID) bool) int64 {
	for i := range s.followers {
		if f := &s.followers[i]; f.logStartOffset < logStartOffset && alive(f.id) {
			logStartOffset = f.logStartOffset
		}
	}
	return logStartOffset
}

// FollowerView is what a leader knows of one of its followers.
type FollowerView struct {
	Broker BrokerID
	// LogEndOffset is exclusive, LogStartOffset inclusive; -1 when not known in this leader epoch.
	LogEndOffset, LogStartOffset int64
	// CaughtUpMs is when the follower was last caught up, in Unix milliseconds.
	CaughtUpMs int64
	InSync     bool
}

// Followers returns the other replicas in assignment order. It is empty unless this broker leads.
func (s *State) Followers() []FollowerView {
	views := make([]FollowerView, len(s.followers))
	for i := range s.followers {
		f := &s.followers[i]
		views[i] = FollowerView{
			Broker: f.id, LogEndOffset: f.logEndOffset, LogStartOffset: f.logStartOffset, CaughtUpMs: f.lastCaughtUpMs(), InSync: s.inSync(f.id),
		}
	}
	return views
}

func (s *State) follower(id BrokerID) *follower {
	for i := range s.followers {
		if s.followers[i].id == id {
			return &s.followers[i]
		}
	}
	return nil
}
