package api

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// The times are virtual.
func TestForwardContext(t *testing.T) {
	for name, test := range map[string]struct{ clientLeaves, forwardingEnds time.Duration }{
		"the client sends and exits": {time.Millisecond, forwardGrace},
		"the client gives up":        {5 * forwardGrace, 5 * forwardGrace},
		"the client waits":           {2 * forwardTimeout, forwardTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			client, leave := context.WithTimeout(t.Context(), test.clientLeaves)
			defer leave()
			forwarding, cancel := forwardContext(client)
			defer cancel()
			<-forwarding.Done()
			if took := time.Since(began); took != test.forwardingEnds {
				t.Errorf("%s: forwarding ends after %v, want %v", name, took, test.forwardingEnds)
			}
		})
	}
}
