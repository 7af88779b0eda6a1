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
}

// stakes are what a broker's partitions would win and lose without it.
type stakes struct {
	replaceable bool // it is in the ISR of a partition that other replicas could write to
	needed      bool // a partition cannot be written without it, and its directory is not stalled
}

// stakes counts only the other replicas for which able holds.
func (w *Watch) stakes(c Cluster, able func(metadata.BrokerID) bool) (s stakes) {
	if c.Image == nil {
		return s
	}
	others := map[metadata.BrokerID]bool{}
	for _, id := range c.Image.ActiveBrokers() {
		others[id] = id != w.id && able(id)
	}
	for t := range c.Image.Topics() {
		configured := c.MinInSync(t.Name)
		for i := range t.Partitions {
			p := &t.Partitions[i]
			at := slices.Index(p.Replicas, w.id)
			if at < 0 {
				continue
			}
			inSync := 0
			for _, id := range p.ISR {
				if others[id] {
					inSync++
				}
			}
			if inSync >= c.Image.Minimum(p, configured) {
				// A broker that has yielded is in few ISRs, and must still leave when its disk stalls.
				s.replaceable = s.replaceable || slices.Contains(p.ISR, w.id) || w.stance == Yield
			} else if !w.isStalled(p.Directories[at]) {
				s.needed = true
			}
		}
	}
	return s
}

// isStalled takes a directory that the metadata does not name for any of the log directories.
func (w *Watch) isStalled(id uuid.UUID) bool {
	named := !id.IsZero() && slices.ContainsFunc(w.dirs, func(d directory) bool { return d.ID == id })
	return !slices.ContainsFunc(w.dirs, func(d directory) bool {
		return !d.ID.IsZero() && (!named || d.ID == id) && !d.offline && d.condition != Stalled
	})
}
