package broker

import (
	"testing"

	"sluice/broker/config"
	"sluice/broker/internal/security/authn"
	"sluice/protocol/frame"
)

// A follower accepts a response of any size, because only the topic's max.message.bytes limits a batch.
func TestFetchOptions_LargeBatch(t *testing.T) {
	o := (&Broker{static: &config.Broker{}, sasl: &authn.Authenticator{}}).fetchOptions("fetcher")
	if n, err := frame.Length([]byte{0x7f, 0xff, 0xff, 0xff}, o.MaxResponseBytes); err != nil {
		t.Errorf("%d bytes: %v", n, err)
	}
}
