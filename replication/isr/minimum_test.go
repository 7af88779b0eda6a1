package isr

import "testing"

func TestMinimum(t *testing.T) {
	for _, c := range []struct{ configured, replicas, adding, removing, want int }{
		{Unset, 1, 0, 0, 1}, {Unset, 2, 0, 0, 1}, {Unset, 3, 0, 0, 2}, {Unset, 5, 0, 0, 2},
		{Unset, 3, 2, 0, 1}, {Unset, 4, 2, 2, 1}, {Unset, 4, 1, 2, 1}, {Unset, 4, 1, 1, 2},
		{1, 3, 0, 0, 1}, {2, 2, 0, 0, 2}, {3, 1, 0, 0, 1}, {2, 3, 2, 0, 2},
	} {
		if got := Minimum(c.configured, make([]int32, c.replicas), make([]int32, c.adding), make([]int32, c.removing)); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
