package broker

import (
	"slices"

	"sluice/broker/config"
)

// liveAdvertised returns a getter for the advertised listeners that follows dynamic changes; see
// sluice.dynamic.advertised.listeners. The listeners must be bound.
func (b *Broker) liveAdvertised() func() []config.Listener {
	settings, static, bound := b.settings, b.static.AdvertisedListeners, b.advertised()
	return func() []config.Listener {
		if current := settings.Broker().AdvertisedListeners; !slices.Equal(current, static) {
			return current
		}
		return bound
	}
}
