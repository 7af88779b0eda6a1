package connect

// LiveBrokers returns the brokers of a Metadata response that are alive. If none is, the response names
// no controller, and lists only the fenced broker that has sent it.
func LiveBrokers[B any](listed []B, controllerID int32) []B {
	if controllerID < 0 && len(listed) == 1 {
		return nil
	}
	return listed
}
