package liveness

// This file has what a voter knows about the brokers that send it pulses. Kafka's brokers, and those with
// this feature off, send none, and so have only their sessions.

import (
	"fmt"
	"maps"
	"slices"

	"sluice/broker/node/hold"
	"sluice/replication/metadata"
)

// maxMembers limits the brokers that a voter watches. Further ones have only their sessions.
const maxMembers = 4096

// A judge is a voter's side. Every voter has one, so that a new controller acts at once.
type judge struct {
	id        metadata.BrokerID
	timeoutMs int64
	members   map[metadata.BrokerID]*member // includes this node's own broker
	sinceMs   int64                         // silence before that does not count
}

// A member is one run of a broker.
type member struct {
	Pulse   // the last one, with the longer of the two timeouts
	heardMs int64
	// sinceMs is when it was first heard, began to listen or was back. Its links get the whole timeout from then.
	sinceMs int64

	verdict Verdict
	// held means that it returns only after its hold. faultMs is when its fault was last seen.
	held       bool
	hold       hold.Hold
	faultMs    int64
	returnedMs int64
}

func (m *member) excluded() bool { return m.verdict != Verdict{} }

func newJudge(s Settings) judge {
	return judge{id: s.ID, timeoutMs: s.TimeoutMs, members: map[metadata.BrokerID]*member{}, sinceMs: never}
}

func (j *judge) restart(atMs int64) { j.sinceMs = max(j.sinceMs, atMs) }

func (j *judge) hasOthers() bool {
	_, hasOwn := j.members[j.id]
	return len(j.members) > 1 || len(j.members) == 1 && !hasOwn
}

// hear records a pulse, and reports whether it needs a decision at once.
func (j *judge) hear(p Pulse, nowMs int64) (news bool) {
	m := j.members[p.From]
	if p.BrokerEpoch == metadata.NoBrokerEpoch || m == nil && len(j.members) >= maxMembers {
		return false
	}
	if m == nil || m.BrokerEpoch != p.BrokerEpoch {
		m = &member{heardMs: never, returnedMs: never}
		j.members[p.From] = m
	}
	p.TimeoutMs = max(j.timeoutMs, min(p.TimeoutMs, MaxTimeoutMs))
	back := nowMs-m.heardMs >= p.TimeoutMs
	if back || p.Listening && !m.Listening {
		m.sinceMs = nowMs
	}
	news = back && m.excluded() || brokenCount(p) > brokenCount(m.Pulse)
	m.Pulse, m.heardMs = p, nowMs
	return news
}

func brokenCount(p Pulse) (count int) {
	for _, l := range p.Links {
		if l.SilentMs >= p.TimeoutMs {
			count++
		}
	}
	return count
}

func (j *judge) verdictOf(p Pulse) Verdict {
	if m := j.members[p.From]; m != nil && m.BrokerEpoch == p.BrokerEpoch {
		return m.verdict
	}
	return Verdict{}
}

func (j *judge) forgive(id metadata.BrokerID) {
	if m := j.members[id]; m != nil {
		m.held, m.hold, m.returnedMs = false, hold.Hold{}, never
	}
}

// isMissing counts from half the timeout on, because a broker's last pulse and its last answers come at
// different times.
func (m *member) isMissing(nowMs int64) bool { return nowMs-m.heardMs >= m.TimeoutMs/2 }

func (j *judge) heardCount(image *metadata.Image, nowMs int64) (count int) {
	for id, m := range j.members {
		if !m.isMissing(nowMs) && isUnfenced(image, id) {
			count++
		}
	}
	return count
}

// current returns, by ID, the members whose registrations the metadata has, and forgets those that have ended.
func (j *judge) current(image *metadata.Image, nowMs int64) (members []*member) {
	for _, id := range slices.Sorted(maps.Keys(j.members)) {
		m := j.members[id]
		if b, found := image.Broker(id); found && b.Epoch == m.BrokerEpoch {
			members = append(members, m)
		} else if nowMs-m.heardMs >= m.TimeoutMs {
			delete(j.members, id)
		}
	}
	return members
}

// A BrokenLink is a listener of one broker that another does not reach.
type BrokenLink struct {
	From metadata.BrokerID
	Link
}

func (l BrokenLink) String() string {
	return fmt.Sprintf("broker %d does not reach broker %d at %s: %s", l.From, l.To, l.Address, l.Cause)
}

func (j *judge) broken(image *metadata.Image, nowMs int64) (links []BrokenLink) {
	for _, from := range j.current(image, nowMs) {
		for _, l := range from.Links {
			to := j.members[l.To]
			if to != nil && to.Listening && !to.isMissing(nowMs) && !from.isMissing(nowMs) && isBroken(from, to, l, never) {
				links = append(links, BrokenLink{from.From, l})
			}
		}
	}
	return links
}

// isBroken reports whether a link has been silent for the timeouts of both its ends, after sinceMs.
func isBroken(from, to *member, l Link, sinceMs int64) bool {
	return min(l.SilentMs, from.heardMs-max(sinceMs, from.sinceMs, to.sinceMs)) >= max(from.TimeoutMs, to.TimeoutMs)
}
