package await

import "testing"

func TestNearest_BeginsWithTheLikelyNames(t *testing.T) {
	got := nearest([]string{"e", "d", "c", "b", "a", "biling", "shop.billing-server"}, "billing")
	if got != "shop.billing-server, biling, a, b, c and 2 more" {
		t.Errorf("got %s", got)
	}
}
