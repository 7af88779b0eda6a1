package config

// ControlsEnabled returns sluice.controls.enable, whose default depends on the profile.
func (b *Broker) ControlsEnabled(devProfile bool) bool {
	if b.values.null("sluice.controls.enable") {
		return devProfile
	}
	return b.values.bool("sluice.controls.enable")
}
