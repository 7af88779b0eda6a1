package config

// Balance holds the sluice.balance configs.
type Balance struct {
	Enable                                           bool
	BytesPerSecond, GoneMs, IntervalMs               int64
	MaxDiskPercent, MaxDownPercent, TolerancePercent int
	ExcludedTopics                                   []string
}

// Balance returns the settings for balancing.
func (b *Broker) Balance() Balance {
	v := b.values
	return Balance{
		Enable: v.bool("sluice.balance.enable"), BytesPerSecond: v.int64("sluice.balance.bytes.per.second"),
		GoneMs: v.int64("sluice.balance.gone.ms"), IntervalMs: v.int64("sluice.balance.interval.ms"),
		MaxDiskPercent: v.int("sluice.balance.max.disk.percent"), MaxDownPercent: v.int("sluice.balance.max.down.percent"),
		TolerancePercent: v.int("sluice.balance.tolerance.percent"), ExcludedTopics: v.list("sluice.balance.excluded.topics"),
	}
}
