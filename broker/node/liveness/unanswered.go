package liveness

// This file is the sender's side: it tells a node that the voters have probably fenced it.

// Unanswered reports whether most voters have left this node's pulses unanswered for so long that they
// would fence it, if they ran and heard none. The node cannot tell that from their failure. Once its
// broker's session has expired, one such voter is enough, because that may be the active controller.
func (d *Detector) Unanswered(nowMs int64, inSession bool) bool {
	d.checkAwake(nowMs)
	voters, silent := len(d.voters), 0
	if d.isVoter {
		voters++
	}
	for _, v := range d.voters {
		// The voter's silence began with the pulse before the first one that it has not answered.
		if v.unanswered && nowMs-max(v.askedMs, d.awakeMs) >= d.timeoutMs-d.intervalMs() {
			silent++
		}
	}
	return 2*silent > voters || silent > 0 && !inSession
}

// Refused records that a voter's host has refused a pulse. The network is intact, then, and that voter
// elects nobody.
func (d *Detector) Refused(e Envelope) {
	if v := d.voter(e.To); v != nil {
		v.inFlight = false
		v.unanswered = false
	}
}
