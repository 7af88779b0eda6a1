package share

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/config"
	"sluice/broker/share/delivery"
	"sluice/broker/share/persister"
	"sluice/protocol/kafkaerr"
	"sluice/protocol/topicpartition"
)

// The session epochs that open and close a session.
const (
	OpenEpoch  = 0
	CloseEpoch = -1
)

// Limits on the partitions that sessions remember.
const (
	maxPartitionsPerSession = 20_000
	maxSessionPartitions    = 1_000_000
)

// Session is one member's set of partitions on this broker. It ends with its connection, except as
// session_connection.go describes.
type Session struct {
	leader        *Leader
	group, member string
	ctx           context.Context // ends when the session is closed or replaced
	cancel        context.CancelFunc
	pace          sessionPace // only queues with key order use it

	// Leader.mu guards the rest.
	connection  context.Context // attachLocked sets it and detach
	detach      func()          // stops the end of the connection from closing the session
	lastRequest time.Duration   // when Begin last advanced the session, on Leader.Clock
	fetches     int             // the calls of Fetch that have not returned
	epoch       int32           // of the next request; it wraps to 1
	turn        int             // where in partitions the next fetch starts, modulo their number; passTurnLocked sets it
	// partitions is replaced or appended to, but never modified, so that a fetch can use it
	// without the lock.
	partitions []topicpartition.Key
	has        map[topicpartition.Key]bool // the same partitions; each counts in shareGroup.users
}

// SessionRequest is the session part of a ShareFetch or ShareAcknowledge request.
type SessionRequest struct {
	Group, Member string
	Epoch         int32
	Add, Forget   []topicpartition.Key
}

// Begin opens or advances a session and returns the partitions that are new to it. An error leaves
// an existing session untouched. After a request with CloseEpoch the caller must call Close.
func (l *Leader) Begin(connection context.Context, r SessionRequest) (s *Session, added []topicpartition.Key, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var has map[topicpartition.Key]bool
	if g := l.groups[r.Group]; g != nil && g.sessions[r.Member] != nil {
		s = g.sessions[r.Member]
		has = s.has
	}
	growth := 0
	for _, id := range r.Add {
		if !has[id] {
			growth++
		}
	}
	switch {
	case s == nil && r.Epoch != OpenEpoch:
		return nil, nil, kerr.ShareSessionNotFound
	case r.Epoch == CloseEpoch:
		return s, nil, nil
	case r.Epoch != OpenEpoch && r.Epoch != s.epoch:
		return nil, nil, kerr.InvalidShareSessionEpoch
	case s == nil && l.sessions >= l.Config().Share().MaxSessions,
		len(has)+growth > maxPartitionsPerSession, l.sessionPartitions+growth > maxSessionPartitions:
		return nil, nil, kerr.ShareSessionLimitReached
	case r.Epoch == OpenEpoch:
		if s != nil {
			s.giveUpLocked()
		}
		s = l.newSessionLocked(connection, r)
		r.Forget = nil // as in Kafka, the request that opens a session forgets nothing
	case s.mayReconnectLocked(): // the request can also overtake the end of the old connection
		s.attachLocked(connection)
	}
	s.lastRequest = l.Clock.Elapsed()
	s.epoch = s.epoch%math.MaxInt32 + 1
	added = s.addLocked(r.Add)
	s.forgetLocked(r.Forget)
	return s, added, nil
}

func (l *Leader) newSessionLocked(connection context.Context, r SessionRequest) *Session {
	s := &Session{leader: l, group: r.Group, member: r.Member, has: map[topicpartition.Key]bool{}}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.attachLocked(connection)
	l.groupLocked(r.Group).sessions[r.Member] = s
	l.sessions++
	return s
}

func (s *Session) addLocked(ids []topicpartition.Key) (added []topicpartition.Key) {
	g := s.leader.groups[s.group]
	for _, id := range ids {
		if s.has[id] {
			continue
		}
		s.has[id] = true
		added = append(added, id)
		g.addUsers(id, 1)
		if g.users[id] == 1 && g.partitions[id] != nil {
			g.partitions[id].reload() // the group may have been empty, and its offsets altered
		}
	}
	s.partitions = append(s.partitions, added...)
	s.leader.sessionPartitions += len(added)
	return added
}

func (s *Session) forgetLocked(ids []topicpartition.Key) {
	g := s.leader.groups[s.group]
	for _, id := range ids {
		if !s.has[id] {
			continue
		}
		delete(s.has, id)
		s.leader.sessionPartitions--
		g.addUsers(id, -1)
	}
	if len(s.has) < len(s.partitions) {
		s.partitions = slices.DeleteFunc(slices.Clone(s.partitions), func(id topicpartition.Key) bool { return !s.has[id] })
	}
}

// giveUpLocked removes a session that its member replaces. As in Kafka, the member keeps its locks, unless
// the connection has closed. Its client has then dropped its answers, and the jobs would wait for a timeout.
func (s *Session) giveUpLocked() {
	if s.connection.Err() != nil {
		s.endLocked(true)
	} else {
		s.removeLocked()
	}
}

func (s *Session) removeLocked() {
	s.cancel()
	s.detach()
	s.forgetLocked(s.partitions)
	l := s.leader
	l.sessions--
	delete(l.groups[s.group].sessions, s.member)
	l.dropIfUnusedLocked(s.group)
}

// SessionPartitions returns the partitions of a member's session, which the caller must not modify.
func (l *Leader) SessionPartitions(group, member string) []topicpartition.Key {
	l.mu.Lock()
	defer l.mu.Unlock()
	if g := l.groups[group]; g != nil && g.sessions[member] != nil {
		return g.sessions[member].partitions
	}
	return nil
}

// Close ends the session and releases the member's records. It does nothing if the session has
// already been closed or replaced.
func (s *Session) Close() { s.close(s.ctx, false) }

// close does nothing once current has ended, which is the session's context or a child of it.
func (s *Session) close(current context.Context, disconnected bool) {
	l := s.leader
	var loaded []*sharePartition
	l.mu.Lock()
	if current.Err() == nil {
		loaded = s.endLocked(disconnected)
	}
	l.mu.Unlock()
	for _, p := range loaded {
		l.evict(p)
	}
}

// endLocked removes the session, releases the member's records and returns the group's partitions.
func (s *Session) endLocked(disconnected bool) (loaded []*sharePartition) {
	l := s.leader
	rules := rulesOf(l.Settings(s.group))
	loaded = slices.Collect(maps.Values(l.groups[s.group].partitions))
	s.removeLocked()           // before the release, so that a waiting fetch cannot acquire after it
	for _, p := range loaded { // under the lock, so that a successor's records are not released
		p.update(func(w *delivery.Window) {
			if disconnected && p.queue != nil && w.Holds(s.member) {
				p.reportDisconnection(s.member)
			}
			w.ReleaseAll(rules, s.member)
		})
	}
	return loaded
}

// Acknowledge applies well-formed acks. The channel receives the outcome once they are saved.
func (s *Session) Acknowledge(settings config.ShareDelivery, id topicpartition.Key, acks []delivery.Ack) <-chan error {
	l, outcome := s.leader, make(chan error, 1)
	var p *sharePartition
	l.mu.Lock()
	if g := l.groups[s.group]; g != nil {
		p = g.partitions[id]
	}
	l.mu.Unlock()
	if p != nil {
		loaded := p.update(func(w *delivery.Window) {
			nowMs, rules, acknowledge := l.nowMs(), rulesOf(settings), w.Acknowledge
			if p.queue != nil {
				acknowledge = p.queue.Acknowledge // it also takes late answers
			}
			if p.queue != nil && p.queue.Policy.KeyOrder {
				s.pace.answered(nowMs, rules, p, acks)
			}
			tally, err := acknowledge(nowMs, rules, s.member, acks)
			for ackType, records := range tally {
				l.acknowledged[ackType].Add(records)
			}
			if err == nil {
				p.notifySavedLocked(outcome)
			} else {
				outcome <- err
			}
		})
		if loaded {
			return outcome
		}
	}
	switch _, at, err := persister.Locate(l.Image(), id.TopicID, id.Index); {
	case err == nil && at.Leader != l.NodeID:
		outcome <- kerr.NotLeaderForPartition
	case p != nil:
		outcome <- kerr.InvalidRecordState
	default:
		outcome <- kafkaerr.New(kerr.UnknownTopicOrPartition, kerr.UnknownTopicOrPartition.Description)
	}
	return outcome
}
