package liveconfig

// The balancer's copies are throttled by its move list, in addition to whatever an operator has
// throttled. No topic or rate config changes, so there is nothing to restore or to leave behind.

import (
	"fmt"
	"slices"

	"sluice/broker/config"
	"sluice/internal/rate"
	"sluice/replication/movelist"
	"sluice/replication/replica"
)

// balancing returns the balancer's copies in progress.
func (s *Settings) balancing() movelist.List {
	if l := s.moves.Load(); l != nil {
		return *l
	}
	return nil
}

// balancedReplicas returns this broker's replicas of a topic that the balancer is copying to or from,
// in the form of leader.replication.throttled.replicas.
func (s *Settings) balancedReplicas(topic string) (replicas []string) {
	for _, e := range s.balancing() {
		if e.ID.Topic == topic && !e.Transfer {
			replicas = append(replicas, fmt.Sprintf("%d:%d", e.ID.Partition, s.static.NodeID))
		}
	}
	return replicas
}

func throttled(configured, balanced []string) replica.Throttled {
	if slices.Contains(configured, "*") {
		return replica.ParseThrottled(configured)
	}
	return replica.ParseThrottled(slices.Concat(configured, balanced))
}

// limitBalancing sets the rates that the move list needs and the operator has not set.
func (s *Settings) limitBalancing(c *replica.BrokerConfig, b *config.Broker) {
	limit := func(throttled *int64) {
		if *throttled == rate.Unlimited {
			*throttled = b.Balance().BytesPerSecond
		}
	}
	for _, e := range s.balancing() {
		switch {
		case !e.Transfer:
			limit(&c.LeaderThrottledRate)
			limit(&c.FollowerThrottledRate)
		case e.Broker == s.static.NodeID:
			limit(&c.MoveRate)
		}
	}
}
