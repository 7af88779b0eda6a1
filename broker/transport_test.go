package broker

import (
	"testing"

	"sluice/broker/config"
	"sluice/broker/internal/authn"
	"sluice/protocol/frame"
)

// TestFetchOptions_LargeBatch: a follower takes the largest answer that there can be, as max.message.bytes of a topic bounds a batch, and no setting of the broker.
func TestFetchOptions_LargeBatch(t *testing.T) {
	o := (&Broker{static: &config.Broker{}, sasl: &authn.Authenticator{}}).fetchOptions("fetcher")
	if n, err := frame.Length([]byte{0x7f, 0xff, 0xff, 0xff}, o.MaxResponseBytes); err != nil {
		t.Errorf("%d bytes: %v", n, err)
	}
}
