package health

import (
	"maps"
	"slices"
	"time"

	"sluice/protocol/ext/report"
)

// Node returns the broker's report, or nil if it is not Sluice or could not be read.
func (b Broker) Node() *report.Node { return report.OfNode.In(b.Configs) }

// Contacts is empty in the same cases, and if the Reading has left them out.
func (b Broker) Contacts() []report.Contact { return report.OfContacts.In(b.Configs) }

// Member is a node of the cluster that has reported.
type Member struct {
	report.Node
	Ahead time.Duration // of its clock, from the reader's
}

// Members returns the brokers and the controllers that they have reached, by ID.
func (c Cluster) Members() []Member {
	members := map[int32]Member{}
	for _, b := range c.Brokers {
		own := b.Node()
		if own == nil {
			continue
		}
		members[own.ID] = Member{*own, b.ClockAhead}
		for _, contact := range b.Contacts() {
			n := contact.Node
			if n == nil || n.ClusterID != own.ClusterID || leadsOtherQuorum(n, own) {
				continue
			}
			if _, known := members[n.ID]; !known {
				members[n.ID] = Member{*n, b.ClockAhead + milliseconds(contact.AheadMs)}
			}
		}
	}
	return slices.SortedFunc(maps.Values(members), func(a, b Member) int { return int(a.ID) - int(b.ID) })
}

// production reports whether the cluster is known to run Sluice outside the dev profile.
func (c Cluster) production() bool {
	return slices.ContainsFunc(c.members, func(m Member) bool { return !m.Dev })
}

// leadsOtherQuorum requires a leader, because a follower's voters may be outdated.
func leadsOtherQuorum(n, own *report.Node) bool {
	return n.Active && n.ClusterID == own.ClusterID && OtherQuorum(n.Voters, own.Voters)
}

// OtherQuorum reports whether two views of the voters belong to different quorums. One quorum changes
// one voter at a time, so two recent views of it overlap.
func OtherQuorum(a, b []report.Voter) bool {
	same := func(v report.Voter) bool {
		return slices.ContainsFunc(b, func(w report.Voter) bool {
			return v.ID == w.ID && (v.Directory == w.Directory || v.Directory == "" || w.Directory == "")
		})
	}
	return len(a) > 0 && len(b) > 0 && !slices.ContainsFunc(a, same)
}
