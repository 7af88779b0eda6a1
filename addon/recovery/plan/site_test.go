package plan

import "testing"

func TestMayBeResigning(t *testing.T) {
	for facts, want := range map[string]bool{
		"self active\nother at=b silent":   true,
		"other active\nother at=b silent":  true,
		"self active\nother at=b running":  false,
		"self active\nother broker silent": false,
		"self running\nother at=b silent":  false,
	} {
		if site, _ := parseSite(t, facts); site.MayBeResigning() != want {
			t.Errorf("%q: want %t", facts, want)
		}
	}
}
