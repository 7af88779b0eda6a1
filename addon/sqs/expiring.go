package sqs

import (
	"sync/atomic"

	"sluice/protocol/ext/queuewire"
	"sluice/protocol/ext/report"
	"sluice/replication/metadata"
)

// ExpiringKey remembers the last delegation token with an expiry that has signed a request. An SDK does not
// renew it, so `sluice doctor` warns before its client fails.
type ExpiringKey struct{ id atomic.Pointer[string] }

func (e *ExpiringKey) note(image *metadata.Image, id string) {
	if token := image.DelegationToken(id); token != nil && token.ExpirationTimestamp != queuewire.NeverMs {
		e.id.Store(&token.TokenID)
	}
}

// report returns nil once the token is gone.
func (e *ExpiringKey) report(image *metadata.Image) *report.ExpiringKey {
	id := e.id.Load()
	if id == nil {
		return nil
	}
	token := image.DelegationToken(*id)
	if token == nil {
		return nil
	}
	return &report.ExpiringKey{ID: *id, ExpiresMs: token.ExpirationTimestamp}
}
