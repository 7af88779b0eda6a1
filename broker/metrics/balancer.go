package metrics

// Balancer is the state of automatic balancing. Only the broker in charge has more than Started.
type Balancer struct {
	InCharge, Paused  bool
	Moving, Obstacles int
	StalledMs         int64
	Started           map[string]int64 // the moves since the start, by reason
}

// collect emits nothing for nil.
func (b *Balancer) collect(emit *page) {
	if b == nil {
		return
	}
	emit.send(balanceInCharge, boolean(b.InCharge))
	emit.send(balancePaused, boolean(b.Paused))
	emit.send(balanceMoving, float64(b.Moving))
	emit.send(balanceObstacles, float64(b.Obstacles))
	emit.send(balanceStalled, float64(b.StalledMs)/1000)
	for reason, n := range b.Started {
		emit.send(balanceMoves, float64(n), reason)
	}
}
