package isr

import "testing"

func TestDefaults(t *testing.T) {
	for brokers, want := range map[int][2]int{0: {1, 1}, 1: {1, 1}, 2: {2, 1}, 3: {3, 2}, 5: {3, 2}} {
		if factor, minimum := Defaults(brokers); [2]int{factor, minimum} != want {
			t.Errorf("%d brokers: got %d and %d", brokers, factor, minimum)
		}
	}
}

func TestMinimum(t *testing.T) {
	ids := func(digits string) []int32 { return []rune(digits) }
	for _, c := range []struct {
		configured                       int
		replicas, adding, removing, gone string
		want                             int
	}{
		{Unset, "1", "", "", "", 1}, {Unset, "12", "", "", "", 1}, {Unset, "123", "", "", "", 2}, {Unset, "12345", "", "", "", 2},
		{Unset, "123", "23", "", "", 1}, {Unset, "1234", "12", "34", "", 1}, {Unset, "1234", "1", "34", "", 1}, {Unset, "1234", "1", "4", "", 2},
		{Unset, "123", "", "", "3", 1}, {Unset, "123", "", "", "23", 1}, {Unset, "12345", "", "", "45", 2}, {Unset, "14523", "45", "23", "23", 1},
		{1, "123", "", "", "", 1}, {2, "12", "", "", "", 2}, {3, "1", "", "", "", 1}, {2, "123", "23", "", "", 2}, {2, "123", "", "", "23", 2},
	} {
		if got := Minimum(c.configured, ids(c.replicas), ids(c.adding), ids(c.removing), ids(c.gone)); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
