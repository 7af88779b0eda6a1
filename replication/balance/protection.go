package balance

import (
	"slices"

	"sluice/internal/units"
	"sluice/protocol/topicpartition"
)

// maxWeakenedNamed is the number of partitions that a warning names.
const maxWeakenedNamed = 5

// Weakened returns a clause for each way in which placements leave partitions less protected than
// before. A broker that racks lacks counts as a rack of its own.
func Weakened(placements []Placement, racks map[int32]string) (warnings []string) {
	spanned := func(ids []int32) int {
		brokers := make([]*broker, len(ids))
		for i, id := range ids {
			brokers[i] = new(broker)
			brokers[i].Rack = racks[id]
		}
		return countRacks(brokers)
	}
	var fewer, inOne, merged []string
	for _, p := range placements {
		name, after := topicpartition.Of(p.Topic, p.Partition).String(), spanned(p.Replicas)
		if len(p.Replicas) < len(p.Before) {
			fewer = append(fewer, name)
		}
		switch {
		case after == len(p.Replicas) || after >= spanned(p.Before):
		case after == 1:
			inOne = append(inOne, name)
		default:
			merged = append(merged, name)
		}
	}
	warn := func(names []string, effect string) {
		if len(names) == 0 {
			return
		}
		slices.Sort(names)
		warnings = append(warnings, units.Some(names, maxWeakenedNamed)+" "+effect)
	}
	warn(inOne, "will have all replicas in one rack, and will not survive its loss")
	warn(merged, "will be in fewer racks, so the loss of one rack can take several replicas and stop writes")
	warn(fewer, "will have fewer replicas, and will survive fewer losses")
	return warnings
}

func (p *Plan) weakened() []string {
	racks := map[int32]string{}
	for _, b := range p.Brokers {
		racks[b.ID] = b.Rack
	}
	placements := make([]Placement, len(p.Moves))
	for i, m := range p.Moves {
		placements[i] = m.Placement
	}
	return Weakened(placements, racks)
}
