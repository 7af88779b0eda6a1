// Package liveness decides which brokers serve: those that reach each other's inter-broker listeners, as
// replication, transactions and queues must. Decision 19 in docs/develop/decisions has the reasons.
//
// All limits are parts of one timeout, T, which is 2 s by default.
//
//  1. Four times per T, a broker sends a pulse to a few other brokers, and every node sends one to every
//     voter. The latter says which brokers have not answered. See watch.go.
//  2. A link is broken if it has been silent for T. The voters exclude one end of each, and the active
//     controller fences it. See verdict.go.
//  3. A broker turns its clients away only on a fact: it is fenced and does not follow the metadata, or it
//     has been alone for a whole session. See stale.go.
//
// A node whose timer is late was paused or starved itself, and starts counting again.
//
// A Detector is a deterministic core. It is not safe for concurrent use.
package liveness

import (
	"math"
	"slices"

	"sluice/replication/metadata"
)

const (
	// pulsesPerTimeout lets a node lose two pulses in a row, and be late with the third.
	pulsesPerTimeout = 4
	// MaxTimeoutMs is the longest timeout that a node may have.
	MaxTimeoutMs = 3_600_000
	// never is long before any time, and far from an overflow.
	never = -1 << 60
)

// A Pulse shows that its sender is running. It is sent as JSON.
type Pulse struct {
	From metadata.BrokerID `json:"from"`
	// BrokerEpoch is that of the sender's registration, or metadata.NoBrokerEpoch if it has none.
	BrokerEpoch metadata.BrokerEpoch `json:"brokerEpoch"`
	// TimeoutMs is the sender's timeout. A voter applies the longer of this and its own.
	TimeoutMs int64 `json:"timeoutMs"`
	// Listening means that the sender accepts connections from other brokers. While it starts, stops or turns
	// its clients away, its silence towards them shows no fault of a link.
	Listening bool `json:"listening,omitempty"`
	// Links has the brokers to which the sender sends pulses. Only a voter gets it.
	Links []Link `json:"links,omitempty"`
}

// A Link is what one broker knows about the inter-broker listener of another.
type Link struct {
	To       metadata.BrokerID `json:"to"`
	SilentMs int64             `json:"silentMs"` // since the last answer
	// Only a link that isSilent has these.
	Address string `json:"address,omitempty"`
	Cause   string `json:"cause,omitempty"`
}

// isSilent reports whether a pulse is unanswered. A good link's last answer is one interval old.
func (l Link) isSilent(timeoutMs int64) bool { return 2*l.SilentMs >= 3*timeoutMs/pulsesPerTimeout }

// A Reply answers a Pulse. It is sent as JSON.
type Reply struct {
	From metadata.BrokerID `json:"from"`
	// FencedAt is the offset of the receiver's metadata if the sender is fenced there, and otherwise 0.
	FencedAt int64 `json:"fencedAt,omitempty"`
	// Verdict is that of a voter about the sender.
	Verdict Verdict `json:"verdict,omitzero"`
	// Hears is the number of unfenced brokers whose pulses a voter gets.
	Hears int `json:"hears,omitempty"`
}

// A Verdict says that a broker is excluded. The zero value says that it serves.
type Verdict struct {
	Reason string `json:"reason,omitempty"`
	// Yield means that a partition needs the broker. It is not fenced, and leaves only the others.
	Yield bool `json:"yield,omitempty"`
}

// A View is what a node knows of itself and the cluster, apart from the pulses.
type View struct {
	Image *metadata.Image
	// MinInSync returns a topic's min.insync.replicas, or isr.Unset.
	MinInSync func(topic string) int

	// The rest is about the node's broker.
	Epoch         metadata.BrokerEpoch // metadata.NoBrokerEpoch without a registration
	Listening     bool                 // as in Pulse
	AppliedOffset int64                // of the metadata that its replicas follow
	Overdue       []metadata.BrokerID  // the brokers for which its requests have waited for half the timeout
}

// A Decision is the result of a Tick.
type Decision struct {
	Pulses []Envelope
	// Fenced has, by ID, the brokers that this node fences and keeps fenced if it is the active controller.
	Fenced []metadata.Exclusion
	// Successor is a voter which hears far more brokers, and to which this active controller should resign; or
	// metadata.NoBroker.
	Successor metadata.BrokerID
	// Verdict is the active controller's about this broker.
	Verdict Verdict
	// Stale is why this broker must turn its clients away, or nil.
	Stale error
	// LostBrokers and LostVoters have not responded for the timeout. A request that waits for one should begin
	// again: its partition may have a new leader, and TCP repeats a lost packet ever more rarely.
	LostBrokers, LostVoters []metadata.BrokerID
}

// Settings are a node's constants.
type Settings struct {
	ID        metadata.BrokerID
	TimeoutMs int64  // from 1 to MaxTimeoutMs
	SessionMs int64  // broker.session.timeout.ms
	Listener  string // inter.broker.listener.name
}

// A Detector is one node's part in the detection. All times are on one monotonic clock.
type Detector struct {
	Settings
	// roundMs is when the next pulses are due, or math.MaxInt64 on a node that is alone.
	roundMs int64
	// awakeMs is when this node last noticed that it was late. Silence before that does not count.
	awakeMs int64
	due     bool // an event needs a Tick before the next round

	isVoter bool    // as SetVoters said
	voters  []*peer // the other voters, in the order of SetVoters
	brokers []*peer // the watched ones

	controller metadata.BrokerID // the active one at the last Tick
	verdict    Verdict           // its last one about this broker
	hears      int               // as in Reply, at the last Tick
	// hearsEnoughMs is when successor last found no reason to resign.
	hearsEnoughMs int64
	staleness     staleness
	judge         judge
}

// New returns a detector that knows no other node yet.
func New(s Settings) *Detector {
	return &Detector{Settings: s, roundMs: math.MaxInt64, controller: metadata.NoBroker, judge: newJudge(s)}
}

// SetVoters replaces the voters, which may include this node.
func (d *Detector) SetVoters(ids []metadata.BrokerID, nowMs int64) {
	var voters []*peer
	for _, id := range ids {
		if known := find(d.voters, id); known != nil {
			voters = append(voters, known)
		} else if id != d.ID {
			voters = append(voters, newPeer(id, nowMs))
		}
	}
	d.voters, d.isVoter = voters, slices.Contains(ids, d.ID)
	d.Hurry(nowMs)
}

func (d *Detector) intervalMs() int64 { return max(d.TimeoutMs/pulsesPerTimeout, 1) }

// checkAwake begins every event, because after a pause any of them may come first.
func (d *Detector) checkAwake(nowMs int64) {
	if d.roundMs == math.MaxInt64 || nowMs-d.intervalMs()/2 > d.roundMs { // without rounds, a pause goes unnoticed
		d.awakeMs = nowMs
	}
}

// Hurry makes the next pulses due now. Call it when the brokers in the metadata or the node's own state
// have changed.
func (d *Detector) Hurry(nowMs int64) {
	d.checkAwake(nowMs)
	d.roundMs = min(d.roundMs, nowMs)
}

// NextMs returns when Tick is next due, which may be in the past, or math.MaxInt64.
func (d *Detector) NextMs() int64 {
	if d.due || slices.ContainsFunc(d.voters, (*peer).ready) || slices.ContainsFunc(d.brokers, (*peer).ready) {
		return never
	}
	return min(d.roundMs, d.nextBreakMs(), d.nextStaleMs())
}

// Tick decides, and returns the pulses that are due.
func (d *Detector) Tick(v View, nowMs int64) Decision {
	d.checkAwake(nowMs)
	d.due = false
	if nowMs >= min(d.roundMs, d.nextBreakMs()) {
		d.startRound(v, nowMs)
	}
	if active := v.Image.ControllerID(); active != metadata.NoBroker {
		d.controller = active
	}
	pulse := Pulse{From: d.ID, BrokerEpoch: v.Epoch, TimeoutMs: d.TimeoutMs, Listening: v.Listening, Links: d.links(v.Image, nowMs)}
	decision := Decision{
		Pulses: d.send(pulse, v.Image), Stale: d.stale(v, nowMs), LostBrokers: d.lost(d.brokers, nowMs), LostVoters: d.lost(d.voters, nowMs),
		Successor: metadata.NoBroker,
	}
	if d.isVoter {
		d.judge.hear(pulse, nowMs)
		if !d.hasQuorum(nowMs) {
			d.judge.restart(nowMs)
		}
		d.judge.restart(d.awakeMs)
		decision.Fenced = d.judge.decide(v, nowMs)
		decision.Successor = d.successor(v.Image, nowMs)
		if d.controller == d.ID {
			d.verdict = d.judge.verdictOf(pulse)
		}
	}
	decision.Verdict = d.verdict
	if len(d.voters) == 0 && len(d.brokers) == 0 && !d.judge.hasOthers() {
		d.roundMs = math.MaxInt64
	}
	return decision
}

// hasQuorum reports whether most voters answer. A voter that is cut off would otherwise blame the others,
// and fence them when it is back.
func (d *Detector) hasQuorum(nowMs int64) bool {
	answering := 1
	for _, p := range d.voters {
		if nowMs-p.answeredMs < d.TimeoutMs/2 {
			answering++
		}
	}
	return 2*answering > len(d.voters)+1
}

// successor replaces a controller that the brokers do not reach, although the other voters do. It would end their
// sessions, and so stop a cluster that works.
func (d *Detector) successor(image *metadata.Image, nowMs int64) metadata.BrokerID {
	d.hears = d.judge.heardCount(image, nowMs)
	best := &peer{}
	for _, p := range d.voters {
		if nowMs-p.answeredMs < d.TimeoutMs/2 && p.hears > best.hears {
			best = p
		}
	}
	// Each term lasts for the timeout, in case the successor does not win.
	if image.ControllerID() != d.ID || best.hears == 0 || best.hears < 2*d.hears {
		d.hearsEnoughMs = nowMs
	}
	if nowMs-max(d.hearsEnoughMs, d.awakeMs) < d.TimeoutMs {
		return metadata.NoBroker
	}
	return best.id
}

// Hears reports whether this voter has had a pulse of that run of a broker within the timeout.
func (d *Detector) Hears(id metadata.BrokerID, epoch metadata.BrokerEpoch, nowMs int64) bool {
	m := d.judge.members[id]
	return m != nil && m.BrokerEpoch == epoch && nowMs-max(m.heardMs, d.awakeMs) < m.TimeoutMs
}

// Answer returns the reply of a broker's listener. It needs no Detector.
func Answer(self metadata.BrokerID, image *metadata.Image, p Pulse) Reply {
	r := Reply{From: self}
	if b, found := image.Broker(p.From); p.BrokerEpoch != metadata.NoBrokerEpoch && (!found || b.Fenced || b.Epoch != p.BrokerEpoch) {
		r.FencedAt = image.Offset()
	}
	return r
}

// Receive records a pulse on a controller listener, and answers it.
func (d *Detector) Receive(image *metadata.Image, p Pulse, nowMs int64) Reply {
	d.checkAwake(nowMs)
	r := Answer(d.ID, image, p)
	if d.isVoter && p.From != d.ID {
		d.due = d.judge.hear(p, nowMs) || d.due
		if d.roundMs == math.MaxInt64 && d.judge.hasOthers() {
			d.roundMs = nowMs
		}
		r.Verdict, r.Hears = d.judge.verdictOf(p), d.hears
	}
	return r
}

// Broken returns the broken links between running brokers that this voter knows of.
func (d *Detector) Broken(image *metadata.Image, nowMs int64) []BrokenLink {
	return d.judge.broken(image, nowMs)
}

// Forgive lets a broker return at once, as if this were its first fault.
func (d *Detector) Forgive(id metadata.BrokerID) { d.judge.forgive(id) }
