package config

import "testing"

func TestCheckDynamic_AdvertisedListeners(t *testing.T) {
	change := map[string]string{"advertised.listeners": "PLAINTEXT://host:1"}
	for _, enabled := range []string{"false", "true"} {
		b, _, err := Load(Sources{Profile: DevProfile(), Overrides: map[string]string{"sluice.dynamic.advertised.listeners": enabled}})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := b.CheckDynamic(change, false); err == nil {
			t.Errorf("enabled=%s: accepted a cluster-wide default", enabled)
		}
		next, err := b.CheckDynamic(change, true)
		if (err == nil) != (enabled == "true") || err == nil && next.AdvertisedListeners[0].Host != "host" {
			t.Errorf("enabled=%s: %v", enabled, err)
		}
	}
}
