package quorum

// A tally counts the votes of one election.
type tally struct {
	voters  VoterSet
	granted map[NodeID]bool // no entry until the voter responds
}

// newTally counts the candidate's own vote, if it is a voter with this directory id.
func newTally(v VoterSet, own ReplicaKey) tally {
	t := tally{v, map[NodeID]bool{}}
	if v.has(own) {
		t.granted[own.ID] = true
	}
	return t
}

func (t tally) record(id NodeID, granted bool) {
	if _, voter := t.voters.find(id); voter {
		t.granted[id] = granted
	}
}

func (t tally) count(answer bool) (n int) {
	for _, granted := range t.granted {
		if granted == answer {
			n++
		}
	}
	return n
}

func (t tally) won() bool  { return t.count(true) >= t.voters.majority() }
func (t tally) lost() bool { return len(t.voters)-t.count(false) < t.voters.majority() }

// granting returns the voters that granted their vote, ascending.
func (t tally) granting() (ids []NodeID) {
	for _, id := range t.voters.IDs() {
		if t.granted[id] {
			ids = append(ids, id)
		}
	}
	return ids
}

// unanswered returns the voters that have not responded, ascending.
func (t tally) unanswered() (ids []NodeID) {
	for _, id := range t.voters.IDs() {
		if _, answered := t.granted[id]; !answered {
			ids = append(ids, id)
		}
	}
	return ids
}
