package sim

import "math/rand/v2"

// scenario is what a seed plays. Each seed leaves most kinds of trouble out, and has more of the others: what goes wrong only in the absence of
// something is found too.
type scenario struct {
	brokers     int
	controllers int  // that are voters from the beginning
	apart       bool // controllers are nodes of their own, and not among the brokers
	spare       int  // controllers that are none of the voters at first
	dynamic     bool // voters are in the metadata log (kraft.version 1)
	autoJoin    bool // spare controllers become voters by themselves
	directories int  // log directories of a broker

	partitions, replicas, minInSync int
	producers, transactional        int
	elr                             bool // eligible leader replicas (KIP-966)
	// flushed: records are flushed before they are acknowledged, and any number of brokers may lose what was not. Otherwise one may at a time.
	flushed bool
	balance bool // leaders go back to preferred replicas by themselves
	lazyMs  int64
	// measured: metadata fetches and snapshots have production sizes, and images are not compared.
	measured bool

	loss, twice float64 // messages that are lost, requests that arrive again
	faultsMs    int64   // how often something goes wrong, about
	weights     []int   // of the troubles
	lifeMs      int64
}

func drawScenario(r *rand.Rand) scenario {
	s := scenario{
		brokers: 3, controllers: 3, directories: 1, partitions: 1 + r.IntN(3), replicas: 3, minInSync: 2, producers: 2, transactional: r.IntN(3),
		apart: r.IntN(3) == 0, dynamic: r.IntN(2) == 0, elr: r.IntN(4) > 0, flushed: r.IntN(2) == 0, balance: r.IntN(2) == 0,
		faultsMs: int64(100 + r.IntN(900)), lifeMs: int64(3000 + r.IntN(5000)),
	}
	if r.IntN(3) == 0 {
		s.brokers = 4 + r.IntN(2)
	}
	if r.IntN(4) == 0 {
		s.controllers = 1
	}
	if r.IntN(4) == 0 {
		s.replicas = 1 + r.IntN(2)
		s.minInSync = 1 + r.IntN(s.replicas)
	}
	if r.IntN(2) == 0 {
		s.directories = 2
	}
	if s.dynamic {
		s.spare, s.autoJoin = r.IntN(3), r.IntN(2) == 0
	}
	if !s.apart {
		s.spare = min(s.spare, s.brokers-s.controllers)
	}
	if r.IntN(3) == 0 {
		s.lazyMs = int64(r.IntN(60))
	}
	if r.IntN(2) == 0 {
		s.loss = r.Float64() * 0.1
	}
	if r.IntN(2) == 0 {
		s.twice = r.Float64() * 0.1
	}
	for range troubles {
		weight := 0
		if r.IntN(3) > 0 {
			weight = 1 + r.IntN(10)
		}
		s.weights = append(s.weights, weight)
	}
	return s
}

func (s *scenario) nodeCount() int {
	if s.apart {
		return s.brokers + s.controllers + s.spare
	}
	return s.brokers
}

// roles of a node. Brokers come first; the first controllers are voters from the beginning.
func (s *scenario) roles(id int) (isBroker, isController, votes bool) {
	first := 0
	if s.apart {
		first = s.brokers
	}
	at := id - first
	return id <= s.brokers, at > 0 && at <= s.controllers+s.spare, at > 0 && at <= s.controllers
}

// voterIDs are the voters at the beginning.
func (s *scenario) voterIDs() (ids []int) {
	for id := 1; id <= s.nodeCount(); id++ {
		if _, _, votes := s.roles(id); votes {
			ids = append(ids, id)
		}
	}
	return ids
}
