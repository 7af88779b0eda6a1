package health

import (
	"fmt"
	"slices"
	"time"

	"sluice/client/quorum"
	"sluice/internal/units"
	"sluice/protocol/ext/report"
)

// maxVoterSilence is how long a voter may stay behind. A healthy one catches up twice a second.
const maxVoterSilence = 10 * time.Second

// safeVoters is the size of the smallest quorum that survives a loss.
const safeVoters = 3

// follows reports whether a replica has been caught up lately.
func follows(q *quorum.Quorum, r quorum.Replica) bool {
	return r.LastCaughtUpTimestamp >= q.Leader().LastCaughtUpTimestamp-maxVoterSilence.Milliseconds()
}

func hasReplica(replicas []quorum.Replica, id int32, such func(quorum.Replica) bool) bool {
	return slices.ContainsFunc(replicas, func(r quorum.Replica) bool { return r.ReplicaID == id && such(r) })
}

// checkVoters finds voters that would not vote in the next election.
func checkVoters(c Cluster, f *findings) {
	q := c.Quorum
	if q == nil {
		return
	}
	var absent []quorum.Replica
	replaced := map[int32]bool{}
	for _, v := range q.CurrentVoters {
		// Nodes fetch from one directory at a time, so the later fetch comes from the present one.
		replaced[v.ReplicaID] = hasReplica(q.Observers, v.ReplicaID, func(o quorum.Replica) bool { return follows(q, o) && o.LastFetchTimestamp > v.LastFetchTimestamp })
		if replaced[v.ReplicaID] || !follows(q, v) {
			absent = append(absent, v)
		}
	}
	margin := "the loss of one more voter stops the quorum"
	if spare := len(q.CurrentVoters) - len(absent) - (len(q.CurrentVoters)/2 + 1); spare > 0 {
		margin = fmt.Sprintf("the quorum survives the loss of only %d more", spare)
	}
	for _, v := range absent {
		if replaced[v.ReplicaID] {
			f.add(Warning, "voter-replaced", fmt.Sprintf("controller %d runs on a new metadata directory, which has no vote, so %s", v.ReplicaID, margin), runRecover)
		} else {
			f.add(Warning, "voter-down", fmt.Sprintf("voter %d is down or behind, so %s", v.ReplicaID, margin), "start it and check its log; if it is lost, "+runRecover)
		}
	}
}

// checkQuorumSize finds a quorum that survives no loss, although the cluster has the nodes for one
// that does.
func checkQuorumSize(c Cluster, f *findings) {
	q := c.Quorum
	if q == nil || len(q.CurrentVoters) >= safeVoters || !c.production() {
		return
	}
	var idle []string
	for _, m := range c.members {
		if m.Controller && !hasReplica(q.CurrentVoters, m.ID, func(quorum.Replica) bool { return true }) {
			idle = append(idle, itoa(m.ID))
		}
	}
	size := fmt.Sprintf("the quorum has only %s, so the loss of one stops the cluster", units.Count(len(q.CurrentVoters), "voter"))
	switch {
	case len(idle) > 0:
		f.add(Warning, "voters-missing", fmt.Sprintf("%s; these controllers run without a vote: %s", size, some(idle)),
			"after a loss, "+runRecover+"; in a new cluster, run `sluice cluster quorum add` for each")
	case len(c.Brokers) >= safeVoters:
		f.add(Warning, "voters-too-few", size, "run three controllers (docs/operate/cluster.md#add-a-node)")
	}
}

// checkVoterAddresses finds running controllers that a restarted node could not reach. Connections that
// are open already hide that.
func checkVoterAddresses(c Cluster, f *findings) {
	if c.Quorum == nil {
		return
	}
	reported := map[string]bool{}
	for _, b := range c.Brokers {
		for _, contact := range b.Contacts() {
			following := hasReplica(c.Quorum.CurrentVoters, contact.ID, func(r quorum.Replica) bool { return follows(c.Quorum, r) })
			// A node that stops is fenced long before its voter counts as behind. Without the second test, the
			// operator would be told meanwhile to correct an address that is right.
			running := following && !slices.Contains(c.Fenced, contact.ID)
			if !contact.OfVoter() || contact.Fault() == "" || !running || reported[contact.Address] {
				continue
			}
			reported[contact.Address] = true
			f.add(Warning, "voter-unreachable",
				fmt.Sprintf("broker %d cannot reach voter %d at %s (%s), so a node that restarts may not rejoin", b.ID, contact.ID, contact.Address, contact.Fault()),
				fmt.Sprintf("correct advertised.listeners of controller %d, or the network, certificate or login; restart no other node until then, "+
					"except to put a static voter's new address into its controller.quorum.voters", contact.ID))
		}
	}
}

// checkBootstrapServers finds brokers that would not find a new leader after a restart. A voter is
// exempt, because the leader calls it.
func checkBootstrapServers(c Cluster, f *findings) {
	for _, b := range c.Brokers {
		servers := slices.DeleteFunc(b.Contacts(), func(c report.Contact) bool { return !c.Bootstrap })
		works := slices.ContainsFunc(servers, func(c report.Contact) bool { return c.Error == "" })
		if c.Quorum == nil || len(servers) == 0 || works || hasReplica(c.Quorum.CurrentVoters, b.ID, func(quorum.Replica) bool { return true }) {
			continue
		}
		f.add(Warning, "bootstrap-servers-unreachable",
			fmt.Sprintf("broker %d reaches none of its controller.quorum.bootstrap.servers, so it may not find the quorum after a restart", b.ID),
			"list the present voters there")
	}
}

// checkOneQuorum finds a second cluster with this one's ID among the controllers that the brokers know.
func checkOneQuorum(c Cluster, f *findings) {
	for _, b := range c.Brokers {
		own := b.Node()
		for _, contact := range b.Contacts() {
			if own != nil && contact.Node != nil && leadsOtherQuorum(contact.Node, own) {
				*f = append(*f, TwoClusters("broker "+itoa(b.ID), fmt.Sprintf("controller %d at %s", contact.Node.ID, contact.Address)))
				return
			}
		}
	}
}

// TwoClusters is the finding that two nodes have one cluster ID and different quorums.
func TwoClusters(one, other string) Finding {
	return Finding{
		Error, "two-clusters",
		fmt.Sprintf("%s and %s belong to two clusters with one ID, each with its own quorum and topics: clients use whichever responds first", one, other),
		"stop the nodes of the one to give up, which was formatted with --standalone or recovered a second time, and run " +
			"`sluice recover --config FILE` on each",
	}
}
