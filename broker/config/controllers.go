package config

// ControllerListenerName returns the name of the listener used to reach controllers, or "" if there is none.
func (b *Broker) ControllerListenerName() string {
	if len(b.ControllerListenerNames) == 0 {
		return ""
	}
	return b.ControllerListenerNames[0]
}

// HasOtherControllers reports whether the configuration proves that another node is a controller. A single
// bootstrap server proves nothing: it may be this node.
func (b *Broker) HasOtherControllers() bool {
	return !b.IsController || len(b.ControllerQuorumVoters) > 1 || len(b.ControllerQuorumBootstrapServers) > 1
}
