package liveness

// This file decides which brokers are excluded, so that those that remain all reach each other.
//
//  1. A broker that the voter misses too is gone, and is fenced. It returns as soon as it is heard.
//  2. Of two running brokers, the one with more silent links is excluded, if others can take its partitions.
//     It is fenced, or yields if a partition needs it. It returns after a hold, as does one that is gone again
//     soon after its return.
//  3. If that would exclude most brokers, the fault is the network's, and all links start counting again.

import (
	"cmp"
	"slices"

	"sluice/replication/metadata"
)

// goneAgainWithin, in timeouts, tells a cable that flaps from two outages.
const goneAgainWithin = 15

// A fault is a link that is silent, although perhaps not yet broken. The links of one fault reach the timeout
// one after the other, and the first alone may point at the wrong end.
type fault struct {
	BrokenLink
	from, to *member
}

// A hearing is one decision of a judge.
type hearing struct {
	*judge
	View
	nowMs   int64
	current []*member
	// blamed has the brokers without which no fault remains, and the faults of each.
	blamed map[*member][]fault
}

func (j *judge) decide(v View, nowMs int64) (fenced []metadata.Exclusion) {
	h := hearing{judge: j, View: v, nowMs: nowMs, current: j.current(v.Image, nowMs), blamed: map[*member][]fault{}}
	for _, m := range h.current {
		if m.isMissing(nowMs) && !isUnfenced(v.Image, m.From) {
			m.sinceMs = nowMs // A heartbeat may unfence it before its next pulse arrives.
		}
	}
	if h.blame() {
		h.release(h.exclude())
	} else {
		j.restart(nowMs)
	}
	for _, m := range h.current {
		if !m.excluded() {
			continue
		}
		gone := m.isMissing(nowMs)
		m.verdict.Yield = !gone && h.stakes(m).Needed
		if !m.verdict.Yield {
			fenced = append(fenced, metadata.Exclusion{ID: m.From, Epoch: m.BrokerEpoch, Reason: m.verdict.Reason})
		}
	}
	return fenced
}

// blame reports false if the fault seems to be the network's.
func (h *hearing) blame() bool {
	brokers, missing := 0, 0
	for b := range h.Image.Brokers() {
		m := h.members[b.ID]
		switch heard := m != nil && !m.isMissing(h.nowMs); {
		case !b.Fenced && m != nil && !heard:
			missing++
			brokers++
		case !b.Fenced || heard:
			brokers++
		}
	}
	if 2*missing > brokers {
		return false
	}
	for faults := h.faults(); len(faults) > 0; {
		if 2*(len(h.blamed)+1) > brokers {
			return false
		}
		m := h.likeliest(faults)
		faults = slices.DeleteFunc(faults, func(f fault) bool {
			if f.from != m && f.to != m {
				return false
			}
			h.blamed[m] = append(h.blamed[m], f)
			return true
		})
	}
	return true
}

func (h *hearing) faults() (faults []fault) {
	for _, from := range h.current {
		if from.isMissing(h.nowMs) || !from.Listening {
			continue
		}
		for _, l := range from.Links {
			if to := h.members[l.To]; to != nil && l.isSilent(from.TimeoutMs) && h.shouldAnswer(to) {
				faults = append(faults, fault{BrokenLink{from.From, l}, from, to})
			}
		}
	}
	return faults
}

// shouldAnswer leaves out a broker that starts or stops, and one whose absence is already known.
func (h *hearing) shouldAnswer(m *member) bool {
	b, found := h.Image.Broker(m.From)
	if !found || b.Epoch != m.BrokerEpoch {
		return false
	}
	if m.isMissing(h.nowMs) {
		return !b.Fenced
	}
	return m.Listening
}

// likeliest returns the broker to blame next.
func (h *hearing) likeliest(faults []fault) *member {
	links, unreached := map[*member]int{}, map[*member]int{}
	var ends []*member
	for _, f := range faults {
		for _, m := range []*member{f.from, f.to} {
			links[m]++
			if links[m] == 1 {
				ends = append(ends, m)
			}
		}
		unreached[f.to]++
	}
	ends = best(ends, func(m *member) int { return one(m.isMissing(h.nowMs)) })
	ends = best(ends, func(m *member) int { return links[m] })
	// Either end would do, so choose the one whose exclusion costs least.
	ends = best(ends, func(m *member) int { return one(m.excluded()) + one(!isUnfenced(h.Image, m.From)) })
	ends = best(ends, func(m *member) int {
		if m.isMissing(h.nowMs) {
			return 0
		}
		s := h.stakes(m)
		return 2*one(h.gains(s)) + one(!s.Needed)
	})
	ends = best(ends, func(m *member) int { return unreached[m] }) // a broker of release 0.11 reports no links
	ends = best(ends, func(m *member) int { return one(m.From != h.Image.ControllerID()) })
	return slices.MaxFunc(ends, func(a, b *member) int { return cmp.Compare(a.From, b.From) })
}

// best returns the members with the highest rank.
func best(members []*member, rank func(*member) int) (found []*member) {
	if len(members) == 1 {
		return members
	}
	highest := -1
	for _, m := range members {
		switch r := rank(m); {
		case r > highest:
			highest, found = r, []*member{m}
		case r == highest:
			found = append(found, m)
		}
	}
	return found
}

func one(b bool) int {
	if b {
		return 1
	}
	return 0
}

// stakes counts on the brokers that are neither blamed, excluded nor missing.
func (h *hearing) stakes(m *member) metadata.Stakes {
	return h.Image.Stakes(m.From, h.MinInSync, func(id metadata.BrokerID) bool {
		other := h.members[id]
		return other == nil || h.blamed[other] == nil && !other.excluded() && !other.isMissing(h.nowMs)
	}, nil)
}

// gains reports whether the cluster works better without a running broker. Two brokers that have only
// partitions with one replica need not reach each other, and some Compose files rely on that.
func (h *hearing) gains(s metadata.Stakes) bool { return s.Repairable || s.Empty && s.Others >= 2 }

// exclude reports whether a broken link remains, because the others cannot do without its ends.
func (h *hearing) exclude() (stuck bool) {
	for _, m := range h.current {
		faults := h.blamed[m]
		broken := slices.IndexFunc(faults, func(f fault) bool { return isBroken(f.from, f.to, f.Link, h.sinceMs) })
		switch gone := m.isMissing(h.nowMs); {
		case m.excluded():
			// One late pulse would not exclude it again, and on a busy network it would never return.
			if h.nowMs-m.heardMs >= m.TimeoutMs || slices.ContainsFunc(faults, func(f fault) bool { return f.SilentMs >= m.TimeoutMs }) {
				m.faultMs = h.nowMs
			}
		case broken < 0:
		case !gone && !h.gains(h.stakes(m)):
			stuck = true
		default:
			m.verdict, m.faultMs = Verdict{Reason: faults[broken].String()}, h.nowMs
			m.held = !gone || h.isReached(m) || h.nowMs-m.returnedMs < goneAgainWithin*m.TimeoutMs
			if m.held {
				m.hold.Begin(m.TimeoutMs, h.nowMs)
			}
		}
	}
	return stuck
}

// isReached reports whether some broker reaches one that this voter misses. The fault is then a link's.
func (h *hearing) isReached(m *member) bool {
	return slices.ContainsFunc(h.current, func(from *member) bool {
		return !from.isMissing(h.nowMs) && slices.ContainsFunc(from.Links, func(l Link) bool { return l.To == m.From && !l.isSilent(from.TimeoutMs) })
	})
}

func (h *hearing) release(stuck bool) {
	for _, m := range h.current {
		if !m.excluded() || m.isMissing(h.nowMs) {
			continue
		}
		// The active controller may have chosen the other end. This voter would fence a good broker as its successor.
		overruled := h.Image.ControllerID() != h.id && isUnfenced(h.Image, m.From)
		// If another link is stuck, this broker's return lets one of that link's ends go.
		if !m.held || h.blamed[m] == nil && (stuck || overruled || m.hold.Over(m.faultMs, h.nowMs)) {
			if m.held {
				m.hold.End(h.nowMs)
			} else {
				m.sinceMs = h.nowMs // the reports about it are from its absence
			}
			m.verdict, m.returnedMs = Verdict{}, h.nowMs
		}
	}
}
