package metrics

import "iter"

// Quota is the use of one quota on this node. The names that the quota does not depend on are empty.
type Quota struct {
	Key                string // such as producer_byte_rate
	User, ClientID, IP string
	Limit, Rate        float64 // in the key's unit
	ThrottleSeconds    float64
}

// SetQuotas sets the source of the quota metrics. Unlike State, controllers have them too.
func (b *Broker) SetQuotas(quotas iter.Seq[Quota]) { b.quotas.Store(&quotas) }

func (b *Broker) collectQuotas(emit *page) {
	quotas := b.quotas.Load()
	if quotas == nil || emit.isSummed(quotaLimit) { // a sum of limits means nothing
		return
	}
	for q := range *quotas {
		labels := []string{label(q.ClientID), q.IP, q.Key, label(q.User)}
		emit.send(quotaLimit, q.Limit, labels...)
		emit.send(quotaRate, q.Rate, labels...)
		emit.send(quotaThrottle, q.ThrottleSeconds, labels...)
	}
}
