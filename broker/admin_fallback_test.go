package broker_test

import (
	"testing"

	"sluice/broker"
)

func TestAdminFallback(t *testing.T) {
	c := broker.Config{Dev: true, Ephemeral: true, Listen: "127.0.0.1:0", Admin: "127.0.0.1:0", AdminFallback: true}
	for range 2 { // the second broker asks for the first one's port
		b, err := broker.Start(t.Context(), c)
		if err != nil {
			t.Fatal(err)
		}
		defer b.Stop(t.Context())
		if got := b.AdminAddress(); got == "" || got == c.Admin {
			t.Fatalf("asked for %s, got %q", c.Admin, got)
		}
		c.Admin = b.AdminAddress()
	}
}
