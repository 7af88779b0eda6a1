package config

// ControlsEnabled returns sluice.controls.enable, whose default depends on the profile.
func (b *Broker) ControlsEnabled(devProfile bool) bool {
	if b.values.null("sluice.controls.enable") {
		return devProfile
	}
	return b.values.bool("sluice.controls.enable")
}

// GroupDisconnectGraceMs returns sluice.group.disconnect.grace.ms, whose default depends on the profile.
func (b *Broker) GroupDisconnectGraceMs(devProfile bool) int64 {
	const key = "sluice.group.disconnect.grace.ms"
	switch {
	case !b.values.null(key):
		return b.values.int64(key)
	case devProfile:
		return 5000 // a live client reconnects for its next heartbeat, by default within 3 s
	}
	return 0
}
