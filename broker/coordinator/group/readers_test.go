package group

import "testing"

func TestHasSubscriber_NeedsAKnownSubscription(t *testing.T) {
	g := &classicGroup{state: stateStable, protocolType: consumerProtocolType}
	if !g.isSubscribedTo("t") || hasSubscriber(g, "t") || hasSubscriber(nil, "t") {
		t.Error("only offsets should be kept for a member whose metadata is unparsable")
	}
	g.subscribed = map[string]struct{}{"t": {}}
	if !hasSubscriber(g, "t") || hasSubscriber(g, "other") {
		t.Error("the member subscribes to t alone")
	}
}
