package liveness

// This file is the sender's side: whom a node sends pulses to, and what it learns from the outcomes.

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"sluice/replication/metadata"
)

// Pulses between all brokers would cost the square of their number. So each watches the next few by ID,
// which finds any fault of a node or a port, and those for which its own work waits, which finds a link.
const (
	neighbours = 4 // unfenced ones; with five brokers or fewer, that is every link
	// maxInRing also counts the fenced brokers in between, which must pass the same test to return.
	maxInRing = 12
	// maxOverdue limits the others. They stay watched, so that a link which flaps is seen to.
	maxOverdue = 8
)

// An Envelope is a pulse that the driver must send, and then pass to Replied or Failed.
type Envelope struct {
	To metadata.BrokerID
	// ToBroker is false for a voter's controller listener.
	ToBroker bool
	Endpoint metadata.Endpoint // of a broker; zero if it has not registered that listener
	Pulse    Pulse
}

// A peer is a listener to which this node sends pulses.
type peer struct {
	id       metadata.BrokerID
	owed     bool // set by each round, cleared when the pulse is sent
	inFlight bool // from Tick until the driver reports the outcome
	// answeredMs is the time of the last answer. contactMs also counts a refusal, which shows that the network
	// is intact. Both begin when the peer is added.
	answeredMs, contactMs int64
	cause                 string // of the last failure since then
	hears                 int    // of a voter's last reply
	reported              bool   // its silence has reached the timeout, and has started a round
}

func newPeer(id metadata.BrokerID, nowMs int64) *peer {
	return &peer{id: id, answeredMs: nowMs, contactMs: nowMs}
}

func (p *peer) ready() bool { return p.owed && !p.inFlight }

func find(peers []*peer, id metadata.BrokerID) *peer {
	if i := slices.IndexFunc(peers, func(p *peer) bool { return p.id == id }); i >= 0 {
		return peers[i]
	}
	return nil
}

func (d *Detector) silentMs(p *peer, nowMs int64) int64 { return nowMs - max(p.answeredMs, d.awakeMs) }

// nextBreakMs returns when the next link's silence reaches the timeout. The voters learn that at once.
func (d *Detector) nextBreakMs() int64 {
	at := int64(math.MaxInt64)
	for _, p := range d.brokers {
		if !p.reported {
			at = min(at, max(p.answeredMs, d.awakeMs)+d.TimeoutMs)
		}
	}
	return at
}

func (d *Detector) startRound(v View, nowMs int64) {
	d.roundMs = nowMs + d.intervalMs()
	if v.Epoch != metadata.NoBrokerEpoch {
		d.chooseBrokers(v, nowMs)
	}
	for _, p := range slices.Concat(d.voters, d.brokers) {
		p.owed, p.reported = true, d.silentMs(p, nowMs) >= d.TimeoutMs
	}
}

func (d *Detector) chooseBrokers(v View, nowMs int64) {
	var chosen []*peer
	watch := func(id metadata.BrokerID, limit int) {
		if _, registered := v.Image.Broker(id); registered && id != d.ID && len(chosen) < limit && find(chosen, id) == nil {
			chosen = append(chosen, cmp.Or(find(d.brokers, id), newPeer(id, nowMs)))
		}
	}
	ring := slices.Collect(v.Image.Brokers())
	next, _ := slices.BinarySearchFunc(ring, d.ID, func(b *metadata.Broker, id metadata.BrokerID) int { return cmp.Compare(b.ID, id) })
	unfenced := 0
	for _, b := range slices.Concat(ring[next:], ring[:next]) {
		switch {
		case b.ID == d.ID || unfenced == neighbours:
		case b.Fenced:
			watch(b.ID, maxInRing-neighbours+unfenced)
		default:
			watch(b.ID, maxInRing)
			unfenced++
		}
	}
	limit := len(chosen) + maxOverdue
	for _, p := range d.brokers { // these come first, or many slow requests would displace the one broken link
		if p.inFlight || p.cause != "" && isUnfenced(v.Image, p.id) {
			watch(p.id, limit)
		}
	}
	for _, id := range v.Overdue {
		if isUnfenced(v.Image, id) {
			watch(id, limit)
		}
	}
	for _, p := range d.brokers {
		watch(p.id, limit)
	}
	d.brokers = chosen
}

func isUnfenced(image *metadata.Image, id metadata.BrokerID) bool {
	b, found := image.Broker(id)
	return found && !b.Fenced
}

func (d *Detector) endpointOf(image *metadata.Image, id metadata.BrokerID) metadata.Endpoint {
	if b, found := image.Broker(id); found {
		return b.Endpoints[d.Listener]
	}
	return metadata.Endpoint{}
}

func (d *Detector) links(image *metadata.Image, nowMs int64) (links []Link) {
	for _, p := range d.brokers {
		l := Link{To: p.id, SilentMs: d.silentMs(p, nowMs)}
		if l.isSilent(d.TimeoutMs) {
			l.Address, l.Cause = addressOf(d.endpointOf(image, p.id)), cmp.Or(p.cause, noResponse)
		}
		links = append(links, l)
	}
	return links
}

func addressOf(e metadata.Endpoint) string {
	if strings.Contains(e.Host, ":") {
		return fmt.Sprintf("[%s]:%d", e.Host, e.Port)
	}
	return fmt.Sprintf("%s:%d", e.Host, e.Port)
}

func (d *Detector) send(pulse Pulse, image *metadata.Image) (envelopes []Envelope) {
	for _, p := range d.voters {
		if p.ready() {
			p.owed, p.inFlight = false, true
			envelopes = append(envelopes, Envelope{To: p.id, Pulse: pulse})
		}
	}
	pulse.Links = nil
	for _, p := range d.brokers {
		if p.ready() {
			p.owed, p.inFlight = false, true
			envelopes = append(envelopes, Envelope{To: p.id, ToBroker: true, Endpoint: d.endpointOf(image, p.id), Pulse: pulse})
		}
	}
	return envelopes
}

const noResponse = "no response"

// A Failure is why a pulse has no reply.
type Failure struct {
	Cause string // empty for a timeout
	// Refused means that the peer's host has responded, although the peer has not.
	Refused bool
}

// Replied records a reply.
func (d *Detector) Replied(e Envelope, r Reply, nowMs int64) {
	if e.ToBroker && r.From != e.To {
		d.Failed(e, Failure{Cause: fmt.Sprintf("broker %d responds there", r.From), Refused: true}, nowMs)
		return
	}
	if !e.ToBroker && e.To == d.controller && r.Verdict != d.verdict {
		d.verdict, d.due = r.Verdict, true
	}
	d.staleness.tell(r.FencedAt, nowMs)
	p := d.ended(e, nowMs)
	p.answeredMs, p.contactMs, p.cause, p.reported, p.hears = nowMs, nowMs, "", false, r.Hears
}

// Failed records that a pulse got no reply.
func (d *Detector) Failed(e Envelope, f Failure, nowMs int64) {
	p := d.ended(e, nowMs)
	p.cause = cmp.Or(f.Cause, noResponse)
	if f.Refused {
		p.contactMs = nowMs
	}
}

func (d *Detector) ended(e Envelope, nowMs int64) *peer {
	d.checkAwake(nowMs)
	peers := d.voters
	if e.ToBroker {
		peers = d.brokers
	}
	p := cmp.Or(find(peers, e.To), newPeer(e.To, nowMs)) // it may have been removed meanwhile
	p.inFlight = false
	return p
}

// lost returns the peers whose hosts have not responded for the timeout.
func (d *Detector) lost(peers []*peer, nowMs int64) (ids []metadata.BrokerID) {
	for _, p := range peers {
		if nowMs-max(p.contactMs, d.awakeMs) >= d.TimeoutMs {
			ids = append(ids, p.id)
		}
	}
	return ids
}
