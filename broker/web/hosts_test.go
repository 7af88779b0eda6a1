package web

import (
	"testing"

	"sluice/broker/config"
)

func TestTrustsHost(t *testing.T) {
	c := &config.Broker{}
	c.AdminTrustedHosts = []string{"Proxy.Example:443"}
	c.AdvertisedListeners = []config.Listener{{Host: "broker.example"}, {Host: ""}}
	for want, hosts := range map[bool][]string{
		true: {"192.0.2.1", "::1", "localhost", "a.localhost", "admin.example", "proxy.example", "broker.example"},
		false: {
			"", "other.example", "a.localhost.example", "localhost.example", "notlocalhost", "192.0.2.1.example",
			"a.proxy.example", "broker.example.test",
		},
	} {
		for _, host := range hosts {
			if got := TrustsHost(c, "admin.example:9644", host); got != want {
				t.Errorf("%q is trusted: %t", host, got)
			}
		}
	}
}

func TestIsSingleLabel(t *testing.T) {
	for host, want := range map[string]bool{"kafka": true, "kafka.example": false, "": false} {
		if got := IsSingleLabel(host); got != want {
			t.Errorf("%q: got %t", host, got)
		}
	}
}
