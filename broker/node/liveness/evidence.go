package liveness

import (
	"maps"
	"slices"

	"sluice/replication/metadata"
)

// This file is a voter's side: it collects the evidence of silence, and weighs it.

// Receive records another node's pulse and answers it.
func (d *Detector) Receive(p Pulse, nowMs int64) Reply {
	d.checkAwake(nowMs)
	_, known := d.members[p.From]
	switch {
	case p.BrokerEpoch == metadata.NoBrokerEpoch || p.From == d.id:
	case known || len(d.members) < maxMembers:
		d.members[p.From] = &member{epoch: p.BrokerEpoch, timeoutMs: max(d.timeoutMs, min(p.TimeoutMs, MaxTimeoutMs)), heardMs: nowMs}
	}
	var r Reply
	for _, id := range p.Missed {
		// This voter may have got one pulse more than the sender did.
		if m := d.members[id]; m != nil && d.silentMs(m, nowMs) >= m.timeoutMs-m.timeoutMs/pulsesPerTimeout {
			r.Missed = append(r.Missed, id)
		}
	}
	return r
}

// Replied records a voter's reply. It reports whether Silent may have a new result.
func (d *Detector) Replied(e Envelope, r Reply) (witnessed bool) {
	v := d.voter(e.To)
	if v == nil {
		return false
	}
	v.inFlight = false
	v.unanswered = false
	for _, id := range e.Pulse.Missed {
		switch m := d.members[id]; {
		case m == nil || m.heardMs >= e.sentMs:
		case slices.Contains(r.Missed, id):
			if m.witnesses == nil {
				m.witnesses = map[metadata.BrokerID]int64{}
			}
			m.witnesses[v.id] = e.sentMs
			witnessed = true
		default:
			delete(m.witnesses, v.id)
		}
	}
	return witnessed
}

// Silent returns, by id, the brokers for which the rules in the package comment hold.
func (d *Detector) Silent(nowMs int64) []metadata.Silence {
	d.checkAwake(nowMs)
	if d.mostAreSilent(nowMs) {
		return nil
	}
	var silent []metadata.Silence
	for _, id := range slices.Sorted(maps.Keys(d.members)) {
		m := d.members[id]
		if d.silentMs(m, nowMs) < m.timeoutMs {
			continue
		}
		if witnesses := d.witnessesOf(m, nowMs); len(witnesses) >= d.witnessesNeeded() {
			// The broker may have run for a while after its last pulse, but not for two intervals. Without
			// the upper bound, one later sign of life would count until the session ends: a broker that
			// cannot receive still delivers one more heartbeat.
			forMs := min(nowMs-m.heardMs-m.timeoutMs/2, m.timeoutMs-m.timeoutMs/pulsesPerTimeout)
			silent = append(silent, metadata.Silence{ID: id, Epoch: m.epoch, ForMs: forMs, Witnesses: witnesses})
		}
	}
	return silent
}

func (d *Detector) silentSinceMs(m *member) int64 { return max(m.heardMs, d.awakeMs) }

func (d *Detector) silentMs(m *member, nowMs int64) int64 { return nowMs - d.silentSinceMs(m) }

// mostAreSilent applies rule 4. It counts a broker from half its timeout on, because brokers that
// are cut off together reach their timeouts one after the other.
func (d *Detector) mostAreSilent(nowMs int64) bool {
	brokers, silent := len(d.members), 0
	if d.isBroker {
		brokers++
	}
	for _, m := range d.members {
		if d.silentMs(m, nowMs) >= m.timeoutMs/2 {
			silent++
		}
	}
	return 2*silent > brokers
}

// witnessesOf returns the voters that miss a broker which this node misses. A reply counts for half
// a timeout from the question, so a late one proves nothing.
func (d *Detector) witnessesOf(m *member, nowMs int64) []metadata.BrokerID {
	var witnesses []metadata.BrokerID
	if d.isVoter {
		witnesses = append(witnesses, d.id)
	}
	for _, v := range d.voters {
		if askedMs, missed := m.witnesses[v.id]; missed && nowMs-askedMs <= m.timeoutMs/2 {
			witnesses = append(witnesses, v.id)
		}
	}
	return witnesses
}

// witnessesNeeded applies rule 2.
func (d *Detector) witnessesNeeded() int {
	voters := len(d.voters)
	if d.isVoter {
		voters++
	}
	return max(voters/2+1, 2)
}
