package diskwatch

import (
	"slices"

	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

// A Cluster is what a node knows of the others. With a stalled metadata directory, it is from the
// beginning of the stall.
type Cluster struct {
	Voters []metadata.BrokerID
	// Image is nil unless the node is a broker that has started.
	Image *metadata.Image
	// MinInSync returns a topic's min.insync.replicas, or isr.Unset.
	MinInSync func(topic string) int
	// ApplyingMs is for how long the node has been applying one change of the metadata, or 0.
	ApplyingMs int64
}

// stakes are what a broker's partitions would win and lose without it.
type stakes struct {
	// replaceable means that other replicas could write to one of its partitions, or that it has none and
	// another broker could take the next. Its own place in the ISRs is no measure: with a stalled metadata
	// log, it does not see that it has joined one.
	replaceable bool
	needed      bool // a partition cannot be written without it, and its directory is not stalled
}

// stakes counts only the other replicas for which able holds.
func (w *Watch) stakes(c Cluster, able func(metadata.BrokerID) bool) (s stakes) {
	if c.Image == nil {
		return s
	}
	others := map[metadata.BrokerID]bool{}
	for _, id := range c.Image.ActiveBrokers() {
		if id != w.id && able(id) {
			others[id] = true
		}
	}
	hasReplica := false
	for t := range c.Image.Topics() {
		configured := c.MinInSync(t.Name)
		for i := range t.Partitions {
			p := &t.Partitions[i]
			at := slices.Index(p.Replicas, w.id)
			if at < 0 {
				continue
			}
			hasReplica = true
			inSync := 0
			for _, id := range p.ISR {
				if others[id] {
					inSync++
				}
			}
			if inSync >= c.Image.Minimum(p, configured) {
				s.replaceable = true
			} else if !w.isStalled(p.Directories[at]) {
				s.needed = true
			}
		}
	}
	s.replaceable = s.replaceable || !hasReplica && len(others) > 0
	return s
}

// isStalled takes a directory that the metadata does not name for any of the log directories.
func (w *Watch) isStalled(id uuid.UUID) bool {
	named := !id.IsZero() && slices.ContainsFunc(w.dirs, func(d directory) bool { return d.ID == id })
	return !slices.ContainsFunc(w.dirs, func(d directory) bool {
		return !d.ID.IsZero() && (!named || d.ID == id) && !d.offline && d.condition != Stalled
	})
}
