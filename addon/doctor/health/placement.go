package health

import (
	"fmt"
	"slices"

	"sluice/client"
	"sluice/protocol/ext/owntopic"
)

// checkRacks finds partitions that the loss of one rack harms more than it must. Two replicas share
// a rack unavoidably if there are more replicas than racks.
func checkRacks(c Cluster, f *findings) {
	rackOf, usable := map[int32]string{}, map[string]bool{}
	for _, b := range c.Brokers {
		rackOf[b.ID] = b.Rack
		if b.Rack != "" && !b.cordoned() {
			usable[b.Rack] = true
		}
	}
	var inOne, shared []string
	for _, t := range c.Topics {
		for _, p := range t.Partitions {
			var racks []string
			for _, id := range p.Replicas {
				racks = append(racks, rackOf[id])
			}
			// The rack of a broker that is down is unknown, and a reassignment lists the old and the new replicas.
			if slices.Contains(racks, "") || len(p.ISR) < len(p.Replicas) {
				continue
			}
			slices.Sort(racks)
			name := fmt.Sprintf("%s-%d", client.Text(t.Topic), p.Partition)
			switch spanned := len(slices.Compact(racks)); {
			case spanned >= min(len(p.Replicas), len(usable)):
			case spanned == 1:
				inOne = append(inOne, name)
			default:
				shared = append(shared, name)
			}
		}
	}
	const change = "run `sluice cluster balance`, which separates them"
	if len(inOne) > 0 {
		f.add(Warning, "replicas-in-one-rack", counted(len(inOne), "has", "have")+" all replicas in one rack: "+some(inOne), change)
	}
	if len(shared) > 0 {
		f.add(Warning, "replicas-share-rack", counted(len(shared), "has", "have")+" several replicas in one rack, and none in another: "+some(shared), change)
	}
}

// checkSingleReplicas finds topics that one disk takes with it, in a cluster that could hold copies.
// In development that matters only for an internal topic, whose loss stops every group.
func checkSingleReplicas(c Cluster, f *findings) {
	if len(c.Brokers) < safeVoters {
		return
	}
	var single []string
	for _, t := range c.Topics {
		for _, p := range t.Partitions {
			if len(p.Replicas) == 1 && (c.production() || owntopic.Is(client.Text(t.Topic))) {
				single = append(single, fmt.Sprintf("%s-%d", client.Text(t.Topic), p.Partition))
			}
		}
	}
	if len(single) > 0 {
		f.add(Warning, "single-replica", counted(len(single), "has", "have")+" only one replica: "+some(single),
			"add replicas with `sluice cluster reassign start TOPIC --replicas 3`")
	}
}
