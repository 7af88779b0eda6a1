package quorum

import (
	"slices"

	"sluice/protocol/record"
)

// A Description is the leader's view of the quorum.
type Description struct {
	LeaderID      NodeID
	Epoch         record.LeaderEpoch
	HighWatermark int64         // -1 until a record of the epoch is committed
	Voters        []ReplicaView // ascending
	Observers     []ReplicaView // ascending
	VoterSet      VoterSet
}

// A ReplicaView is the leader's view of one replica. Unknown values are -1.
type ReplicaView struct {
	Key               ReplicaKey
	LogEndOffset      int64
	LastFetchMs       int64
	LastCaughtUpMs    int64
	AcknowledgedEpoch bool
}

// Describe returns the leader's view, or false if this replica is not the leader.
func (c *Core) Describe() (Description, bool) {
	l, ok := c.role.(*leader)
	if !ok {
		return Description{}, false
	}
	l.forgetObservers(c)
	d := Description{LeaderID: c.config.ID, Epoch: c.epoch, HighWatermark: l.knownHighWatermark(c), VoterSet: c.Voters()}
	view := func(p *progress) ReplicaView {
		return ReplicaView{p.key, p.end, p.fetchedMs, p.caughtUpMs, p.acknowledged}
	}
	for _, p := range l.voters {
		d.Voters = append(d.Voters, view(p))
	}
	for _, p := range l.observers {
		d.Observers = append(d.Observers, view(p))
	}
	own := ReplicaView{c.own, c.log.end, c.nowMs, c.nowMs, true}
	if voter, found := c.Voters().find(c.config.ID); found && KeyOf(voter).matches(c.own) {
		own.Key = KeyOf(voter)
		d.Voters = append(d.Voters, own)
	} else {
		d.Observers = append(d.Observers, own)
	}
	for _, views := range [][]ReplicaView{d.Voters, d.Observers} {
		slices.SortFunc(views, func(a, b ReplicaView) int { return compareKeys(a.Key, b.Key) })
	}
	return d, true
}
