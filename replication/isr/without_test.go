package isr

import "testing"

func TestWithout(t *testing.T) {
	first := func(id int32) bool { return id == 1 }
	for _, c := range []struct {
		inSync              []int32
		writable, successor bool
	}{{[]int32{1, 2, 3}, true, true}, {[]int32{2, 3}, true, true}, {[]int32{1, 2}, false, true}, {[]int32{1}, false, false}, {nil, false, false}} {
		if WritableWithout(c.inSync, 2, first) != c.writable || HasSuccessor(c.inSync, 1) != c.successor {
			t.Errorf("%+v", c)
		}
	}
}
