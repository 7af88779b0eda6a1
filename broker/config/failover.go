package config

const (
	failoverTimeoutKey   = "sluice.failover.timeout.ms"
	minFailoverTimeoutMs = 200
	// DefaultFailoverTimeoutMs applies unless a session timeout is set.
	DefaultFailoverTimeoutMs = 2000
)

// fillFailover sets FailoverTimeoutMs. An operator who has chosen a session timeout expects a silent
// broker to be fenced after that time, so that setting turns the default off.
func (b *Broker) fillFailover(problem func(key, format string, args ...any)) {
	_, ownSession := b.layers.set["broker.session.timeout.ms"]
	switch {
	case !b.values.null(failoverTimeoutKey):
		b.FailoverTimeoutMs = b.values.int64(failoverTimeoutKey)
	case !ownSession:
		b.FailoverTimeoutMs = DefaultFailoverTimeoutMs
	}
	if b.FailoverTimeoutMs != 0 && b.FailoverTimeoutMs < minFailoverTimeoutMs {
		problem(failoverTimeoutKey, "must be at least %d, or 0 to turn fast failover off", minFailoverTimeoutMs)
	}
}
