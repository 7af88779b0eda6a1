package balance

// The steps for costs 4 and 5. They are taken only between two brokers that differ by more than the
// tolerance, so sizes that merely fluctuate move nothing. Brokers are compared with each other, not
// with the mean, which the brokers of a small rack could never reach.

import (
	"cmp"
	"slices"
)

// mean is what each open broker would hold if the load were even. No step changes it.
type mean struct {
	replicas, leaders float64
	bytes             float64 // at least SlackBytes, so that a few bytes do not outweigh the replicas
	replicaBytes      int64   // the size of an average replica
}

func (pl *planner) newMean() mean {
	var replicas, bytes int64
	for _, p := range pl.partitions {
		replicas += int64(len(p.replicas))
		bytes += int64(len(p.replicas)) * p.bytes
	}
	n := float64(max(1, len(pl.open)))
	return mean{
		replicas: max(1, float64(replicas)/n), leaders: float64(len(pl.partitions)) / n,
		bytes: max(1, float64(pl.SlackBytes), float64(bytes)/n), replicaBytes: bytes / max(1, replicas),
	}
}

// weigh returns half of what cost 4 grows by if a broker with so many replicas and bytes gets a
// partition, apart from a term that is the same for every broker.
func (m *mean) weigh(p *partition, replicas int, bytes int64) float64 {
	return float64(replicas)/(m.replicas*m.replicas) + float64(bytes)*float64(p.bytes)/(m.bytes*m.bytes)
}

// compareLoad orders brokers by how well they suit another replica of a partition.
func (pl *planner) compareLoad(p *partition, a, b *broker) int {
	ofTopic, _ := a.replicas.gaps(&b.replicas, p.ID.Topic)
	return cmp.Or(cmp.Compare(pl.mean.weigh(p, a.replicas.all, a.bytes), pl.mean.weigh(p, b.replicas.all, b.bytes)), ofTopic)
}

// minGain keeps rounding errors from passing for an improvement.
const minGain = 1e-12

// pair is a direction in which replicas could move.
type pair struct {
	from, to *broker
}

// uneven reports in which respects the first broker exceeds the second by more than the tolerance.
func (pl *planner) uneven(between pair) (replicas, bytes bool) {
	return int64(between.from.replicas.all-between.to.replicas.all) > pl.tolerance(pl.mean.replicas, 1),
		between.from.bytes-between.to.bytes > pl.tolerance(pl.mean.bytes, pl.SlackBytes)
}

// evenLoad moves replicas between the two brokers that differ most, until no two allow a step.
// A pass does not try a pair again that had no step, so passes repeat until one takes none.
func (pl *planner) evenLoad() {
	for before := -1; before != pl.steps; {
		before = pl.steps
		exhausted := make([]bool, len(pl.open)*len(pl.open))
		for !pl.full {
			between, index := pl.widestGap(exhausted)
			if index < 0 {
				break
			}
			p := pl.bestReplica(between)
			if p == nil {
				exhausted[index] = true
				continue
			}
			pl.moveReplica(p, slices.Index(p.replicas, between.from), between.to, ReasonLoad)
		}
	}
}

// widestGap returns the most uneven pair that is not exhausted, and its index there, or -1.
func (pl *planner) widestGap(exhausted []bool) (widest pair, index int) {
	index = -1
	widestGap := 0.0
	for i, from := range pl.open {
		for j, to := range pl.open {
			at := i*len(pl.open) + j
			if exhausted[at] {
				continue
			}
			gap := max(0, float64(from.replicas.all-to.replicas.all)/pl.mean.replicas) + max(0, float64(from.bytes-to.bytes)/pl.mean.bytes)
			if gap <= widestGap {
				continue
			}
			if replicas, bytes := pl.uneven(pair{from, to}); replicas || bytes {
				widest, index, widestGap = pair{from, to}, at, gap
			}
		}
	}
	return widest, index
}

// bestReplica returns the partition whose move evens out a pair best, or nil. It prefers one whose
// topic also becomes more even, because the partitions of a topic tend to be busy together.
func (pl *planner) bestReplica(between pair) (best *partition) {
	from, to := between.from, between.to
	inReplicas, _ := pl.uneven(between)
	bestGain, bestSpreads := 0.0, false
	for p := range from.holds.all {
		// A move for the sake of bytes must be worth it: it narrows the gap by an average replica.
		if narrows := 2 * min(p.bytes, from.bytes-to.bytes-p.bytes); !inReplicas && narrows < max(1, pl.mean.replicaBytes) {
			continue
		}
		gain := pl.mean.weigh(p, from.replicas.all-to.replicas.all-1, from.bytes-to.bytes-p.bytes)
		if gain < minGain || bestSpreads && gain <= bestGain { // the cheap checks, which most replicas fail
			continue
		}
		if p.rackChange(slices.Index(p.replicas, from), to) > 0 || !pl.welcomes(to, p) || !pl.movable(p) {
			continue
		}
		ofTopic, _ := from.replicas.gaps(&to.replicas, p.ID.Topic)
		spreads := ofTopic > 1
		if best == nil || cmp.Or(prefer(spreads, bestSpreads), cmp.Compare(bestGain, gain)) < 0 {
			best, bestGain, bestSpreads = p, gain, spreads
		}
	}
	return best
}

// evenLeaders reorders replicas, which copies nothing. Each pass takes the steps that also even out a
// topic before the others.
func (pl *planner) evenLeaders() {
	tolerance := int(pl.tolerance(pl.mean.leaders, 1))
	for before := -1; before != pl.steps; {
		before = pl.steps
		for _, anyTopic := range []bool{false, true} {
			for _, p := range pl.partitions {
				if len(p.replicas) == 0 || !pl.movable(p) {
					continue
				}
				fewest := slices.MinFunc(p.replicas, func(a, b *broker) int { return a.leaders.all - b.leaders.all })
				ofTopic, all := p.replicas[0].leaders.gaps(&fewest.leaders, p.ID.Topic)
				if all > tolerance && (anyTopic || ofTopic > 1) && pl.step(p, ReasonLeader, nil) {
					p.prefer(slices.Index(p.replicas, fewest))
				}
			}
		}
	}
}
