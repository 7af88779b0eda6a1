package diskwatch

import (
	"maps"
	"slices"

	"sluice/replication/metadata"
)

// This file has what nodes tell each other about their disks. Pulses go only to the voters, so those
// pass it on in their replies.

// maxPeers limits the nodes that a Watch knows of. Further ones do not count as good.
const maxPeers = 4096

// A Report travels with a pulse and with its reply, as JSON. That of release 0.10 is empty, so
// such a node is never good.
type Report struct {
	Good     bool `json:"good,omitempty"`
	Troubled bool `json:"troubled,omitempty"`

	// Only a reply has these, which are about the nodes that the voter has heard itself.
	OthersTroubled bool                `json:"othersTroubled,omitempty"`
	OthersGood     []metadata.BrokerID `json:"othersGood,omitempty"` // only for a troubled node
}

type peers struct {
	latest map[metadata.BrokerID]heard
	// When a node last said that it is troubled, and when a voter last said so of another; or never.
	troubledMs, relayedMs int64
}

type heard struct {
	good       bool
	othersGood []metadata.BrokerID // sorted
	atMs       int64
}

func newPeers() peers {
	return peers{latest: map[metadata.BrokerID]heard{}, troubledMs: never, relayedMs: never}
}

func (p *peers) anyTroubled(sinceMs int64) bool { return max(p.troubledMs, p.relayedMs) >= sinceMs }

// good prefers a node's own word to a voter's, which is older.
func (p *peers) good(id metadata.BrokerID, sinceMs int64) bool {
	if h, known := p.latest[id]; known && h.atMs >= sinceMs {
		return h.good
	}
	for _, h := range p.latest {
		if _, listed := slices.BinarySearch(h.othersGood, id); listed && h.atMs >= sinceMs {
			return true
		}
	}
	return false
}

// Report returns the report for this node's pulses.
func (w *Watch) Report(nowMs int64) Report {
	good := !slices.ContainsFunc(w.dirs, func(d directory) bool { return !d.good(w.limits, nowMs) })
	return Report{Good: good, Troubled: w.Troubled()}
}

// Reply returns the report for the reply to a pulse.
func (w *Watch) Reply(pulse Report, nowMs int64) Report {
	r := w.Report(nowMs)
	r.OthersTroubled = nowMs-w.peers.troubledMs <= w.limits.reportMs
	if !pulse.Troubled {
		return r
	}
	for id, h := range w.peers.latest {
		if h.good && nowMs-h.atMs <= w.limits.reportMs {
			r.OthersGood = append(r.OthersGood, id)
		}
	}
	slices.Sort(r.OthersGood)
	return r
}

// Hear records another node's report. For a reply, atMs is when the pulse was sent, so that a late one
// proves nothing. It reports whether an idle Watch needs a Tick.
func (w *Watch) Hear(from metadata.BrokerID, r Report, atMs int64) (tick bool) {
	p := &w.peers
	if len(p.latest) >= maxPeers {
		maps.DeleteFunc(p.latest, func(_ metadata.BrokerID, h heard) bool { return atMs-h.atMs > w.limits.reportMs })
	}
	if before, known := p.latest[from]; known && atMs >= before.atMs || !known && len(p.latest) < maxPeers {
		p.latest[from] = heard{r.Good, slices.Sorted(slices.Values(r.OthersGood)), atMs}
	}
	if r.Troubled {
		p.troubledMs = max(p.troubledMs, atMs)
	}
	if r.OthersTroubled {
		p.relayedMs = max(p.relayedMs, atMs)
	}
	return r.Troubled || r.OthersTroubled
}
