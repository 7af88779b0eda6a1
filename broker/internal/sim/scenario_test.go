package sim

import "math/rand/v2"

// scenario is the configuration that a seed selects. Each seed omits most kinds of fault and
// injects more of the rest (swarm testing), which also finds bugs that some fault would mask.
type scenario struct {
	brokers     int
	controllers int  // initial voters
	apart       bool // controllers run on dedicated nodes
	spare       int  // controllers that start as observers
	dynamic     bool // voters are in the metadata log (kraft.version 1)
	autoJoin    bool // spare controllers add themselves as voters
	directories int  // log directories of a broker

	partitions, replicas, minInSync int
	producers, transactional        int
	elr                             bool // eligible leader replicas (KIP-966)
	// flushed: records are flushed before acknowledgement, so any number of brokers may lose
	// unflushed data. Otherwise only one may at a time.
	flushed bool
	balance bool // auto.leader.rebalance.enable
	lazyMs  int64
	// measured: metadata fetches and snapshots have production sizes, and images are not compared.
	measured bool

	loss, twice float64 // probabilities of message loss and request duplication
	faultsMs    int64   // approximate interval between faults
	weights     []int   // of the entries in faults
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
	for range faults {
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

// roles returns a node's roles. Brokers come first, and the first controllers are the initial voters.
func (s *scenario) roles(id int) (isBroker, isController, votes bool) {
	first := 0
	if s.apart {
		first = s.brokers
	}
	at := id - first
	return id <= s.brokers, at > 0 && at <= s.controllers+s.spare, at > 0 && at <= s.controllers
}

// voterIDs returns the initial voters.
func (s *scenario) voterIDs() (ids []int) {
	for id := 1; id <= s.nodeCount(); id++ {
		if _, _, votes := s.roles(id); votes {
			ids = append(ids, id)
		}
	}
	return ids
}
