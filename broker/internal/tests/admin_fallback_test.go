package tests

import (
	"testing"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

func TestAdminFallback(t *testing.T) {
	t.Parallel()
	c := broker.Config{Admin: "127.0.0.1:0", AdminFallback: true}
	for range 2 { // the second broker asks for the first one's port
		b := brokertest.StartOnLoopback(t, 1, c)
		if got := b.Nodes[0].AdminAddress(); got == "" || got == c.Admin {
			t.Fatalf("asked for %s, got %q", c.Admin, got)
		}
		c.Admin = b.Nodes[0].AdminAddress()
	}
}
