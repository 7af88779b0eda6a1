// Package liveness decides which brokers have vanished: they are frozen, cut off or powered down,
// and so refuse no connection. Decision 19 in docs/develop/decisions has the reasons.
//
// Every node sends a pulse to every voter of the metadata quorum, four times per timeout. A voter
// that misses a broker's pulses for the timeout asks the other voters, in its own next pulse, whether
// they miss them too. It reports the broker only while all of these hold:
//
//  1. The broker has sent it a pulse. Kafka's brokers, and those with this feature off, send none.
//  2. A majority of the voters, and at least two, have recently found the broker silent.
//  3. Each of them was running throughout that silence. A node whose timer is late was paused or
//     starved itself, and starts counting again.
//  4. At most half of the brokers are silent. Otherwise the voters are the ones that are cut off.
//
// A Detector is a deterministic core. It is not safe for concurrent use.
package liveness

import (
	"maps"
	"math"
	"slices"

	"sluice/replication/metadata"
)

const (
	// pulsesPerTimeout lets a node lose two pulses in a row, and be late with the third.
	pulsesPerTimeout = 4
	// rememberedTimeouts is how long a voter remembers a silent broker. The broker's session has
	// normally expired by then.
	rememberedTimeouts = 5
	// unsupportedTimeouts is the pause after a voter has said that it takes no pulses.
	unsupportedTimeouts = 5
	// maxMembers limits the brokers that a voter watches. Further ones have only their sessions.
	maxMembers = 4096
	// MaxTimeoutMs is the longest timeout that a node may have.
	MaxTimeoutMs = 3_600_000
)

// A Pulse tells a voter that its sender is running. It is sent as JSON.
type Pulse struct {
	From metadata.BrokerID `json:"from"`
	// BrokerEpoch is that of the sender's registration, or metadata.NoBrokerEpoch if it has none.
	BrokerEpoch metadata.BrokerEpoch `json:"brokerEpoch"`
	// TimeoutMs is the sender's timeout. A voter applies the longer of this and its own.
	TimeoutMs int64 `json:"timeoutMs"`
	// Missed lists the brokers that have been silent at the sender for their timeout.
	Missed []metadata.BrokerID `json:"missed,omitempty"`
}

// A Reply answers a Pulse. It is sent as JSON.
type Reply struct {
	// Missed lists those of Pulse.Missed that are silent at the receiver too.
	Missed []metadata.BrokerID `json:"missed,omitempty"`
}

// An Envelope is a pulse that the driver must send, and then pass to Replied, Failed or Unsupported.
type Envelope struct {
	To    metadata.BrokerID
	Pulse Pulse

	sentMs int64
}

// A Detector is one node's part in the detection. All times are on one monotonic clock.
type Detector struct {
	id        metadata.BrokerID
	timeoutMs int64

	isBroker bool     // the last Tick had a broker epoch
	isVoter  bool     // as SetVoters said
	voters   []*voter // the other voters, in the order of SetVoters
	// roundMs is when the next pulses are due, or math.MaxInt64 without other voters.
	roundMs int64
	// awakeMs is when this node last noticed that it was late. Silence before that does not count.
	awakeMs int64
	members map[metadata.BrokerID]*member // the brokers that have sent pulses; never this node
}

// voter is the state of the pulses to another voter.
type voter struct {
	id       metadata.BrokerID
	owed     bool  // set by each round, cleared when the pulse is sent
	inFlight bool  // from Tick until the driver reports the outcome
	skipMs   int64 // rounds leave the voter out until then; set by Unsupported
	// unanswered is set, with askedMs, by the first pulse after an answer or a refusal, which clear it.
	unanswered bool
	askedMs    int64
}

// member is a watched broker. Each of its pulses replaces the whole value.
type member struct {
	epoch     metadata.BrokerEpoch
	timeoutMs int64
	heardMs   int64
	asked     bool // its timeout has passed, and has started a round
	// witnesses maps each voter that misses the broker too to when it was asked.
	witnesses map[metadata.BrokerID]int64
}

// New returns a detector that knows no voters yet. timeoutMs is from 1 to MaxTimeoutMs.
func New(id metadata.BrokerID, timeoutMs int64) *Detector {
	return &Detector{id: id, timeoutMs: timeoutMs, roundMs: math.MaxInt64, members: map[metadata.BrokerID]*member{}}
}

// SetVoters replaces the voters, which may include this node.
func (d *Detector) SetVoters(ids []metadata.BrokerID, nowMs int64) {
	d.checkAwake(nowMs)
	var voters []*voter
	for _, id := range ids {
		if known := d.voter(id); known != nil {
			voters = append(voters, known)
		} else if id != d.id {
			voters = append(voters, &voter{id: id})
		}
	}
	if len(d.voters) == 0 {
		d.awakeMs = nowMs // without rounds, a pause would have gone unnoticed
	}
	d.voters = voters
	d.isVoter = slices.Contains(ids, d.id)
	d.roundMs = nowMs
	if len(voters) == 0 {
		d.roundMs = math.MaxInt64
	}
}

func (d *Detector) voter(id metadata.BrokerID) *voter {
	if i := slices.IndexFunc(d.voters, func(v *voter) bool { return v.id == id }); i >= 0 {
		return d.voters[i]
	}
	return nil
}

func (d *Detector) intervalMs() int64 { return max(d.timeoutMs/pulsesPerTimeout, 1) }

// checkAwake applies rule 3. Every event calls it, because after a pause any of them may come first.
func (d *Detector) checkAwake(nowMs int64) {
	if nowMs-d.intervalMs()/2 > d.roundMs {
		d.awakeMs = nowMs
	}
}

// NextMs returns when Tick is next due, which may be in the past, or math.MaxInt64.
func (d *Detector) NextMs() int64 {
	if len(d.voters) == 0 {
		return math.MaxInt64
	}
	if slices.ContainsFunc(d.voters, (*voter).ready) {
		return d.roundMs - d.intervalMs()
	}
	at := d.roundMs
	for _, m := range d.members {
		if !m.asked {
			at = min(at, d.silentSinceMs(m)+m.timeoutMs)
		}
	}
	return at
}

// Hurry makes the next pulses due now.
func (d *Detector) Hurry(nowMs int64) {
	if len(d.voters) > 0 {
		d.roundMs = min(d.roundMs, nowMs)
	}
}

func (v *voter) ready() bool { return v.owed && !v.inFlight }

// Tick returns the pulses that are due. epoch is this node's broker epoch.
func (d *Detector) Tick(epoch metadata.BrokerEpoch, nowMs int64) []Envelope {
	if len(d.voters) == 0 {
		return nil
	}
	d.checkAwake(nowMs)
	d.isBroker = epoch != metadata.NoBrokerEpoch
	maps.DeleteFunc(d.members, func(_ metadata.BrokerID, m *member) bool { return nowMs-m.heardMs > rememberedTimeouts*m.timeoutMs })
	pulse := Pulse{From: d.id, BrokerEpoch: epoch, TimeoutMs: d.timeoutMs}
	due := nowMs >= d.roundMs
	for id, m := range d.members {
		if d.silentMs(m, nowMs) >= m.timeoutMs {
			pulse.Missed = append(pulse.Missed, id)
			due = due || !m.asked
			m.asked = true
		}
	}
	slices.Sort(pulse.Missed)
	if due {
		d.startRound(nowMs)
	}
	var envelopes []Envelope
	for _, v := range d.voters {
		if v.ready() {
			v.owed = false
			v.inFlight = true
			if !v.unanswered {
				v.unanswered, v.askedMs = true, nowMs
			}
			envelopes = append(envelopes, Envelope{To: v.id, Pulse: pulse, sentMs: nowMs})
		}
	}
	return envelopes
}

func (d *Detector) startRound(nowMs int64) {
	d.roundMs = nowMs + d.intervalMs()
	for _, v := range d.voters {
		v.owed = nowMs >= v.skipMs
	}
}

// Failed records that a pulse got no reply.
func (d *Detector) Failed(e Envelope) {
	if v := d.voter(e.To); v != nil {
		v.inFlight = false
	}
}

// Unsupported records that a voter takes no pulses: it is Kafka, or has the feature off.
func (d *Detector) Unsupported(e Envelope, nowMs int64) {
	if v := d.voter(e.To); v != nil {
		*v = voter{id: v.id, skipMs: nowMs + unsupportedTimeouts*d.timeoutMs}
	}
}
