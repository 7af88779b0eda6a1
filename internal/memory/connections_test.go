package memory

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// open lists connections of one byte, each given as its address, the seconds since its last use, and "idle"
// or "busy". It returns the ones that get closed.
func open(t *testing.T, p *Pool, list string) (closed *[]string) {
	t.Helper()
	closed = new([]string)
	for text := range strings.SplitSeq(list, ", ") {
		var from, state string
		var seconds int
		if _, err := fmt.Sscan(text, &from, &seconds, &state); err != nil {
			t.Fatal(err)
		}
		at := time.Now().Add(-time.Duration(seconds) * time.Second)
		p.Charge(1)
		t.Cleanup(p.List(&Connection{
			Address: from, Bytes: 1, LastUse: func() (time.Time, bool) { return at, state == "idle" },
			Close: func() {
				*closed = append(*closed, text)
				p.Release(1)
			},
		}))
	}
	return closed
}

func TestAdmit(t *testing.T) {
	for range 200 { // the order of a map must not matter
		admitInEachCase(t)
	}
}

func admitInEachCase(t *testing.T) {
	t.Helper()
	for name, test := range map[string]struct {
		open               string
		limit, free, bytes int64
		want               string
	}{
		"room is left":               {"b 99 idle", 4, 1, 1, "true []"},
		"its own idle one":           {"a 15 idle", 4, 0, 1, "true [a 15 idle]"},
		"its own active ones":        {"a 14 idle, a 99 busy", 4, 0, 1, "false []"},
		"the largest address's idle": {"b 99 idle, c 20 idle, c 30 idle, c 40 busy", 4, 0, 1, "true [c 30 idle]"},
		"idle before active":         {"b 20 idle, c 1 busy, c 2 busy", 4, 0, 1, "true [b 20 idle]"},
		"twice as large":             {"b 9 busy, c 1 busy, c 2 busy", 4, 0, 1, "true [c 2 busy]"},
		"nearly twice as large":      {"a 9 busy, c 1 busy, c 2 busy, c 3 busy", 4, 0, 1, "false []"},
		"an ordinary application":    {"c 1 busy, c 2 busy", 8, 0, 1, "false []"},
		"a larger newcomer":          {"b 20 idle, b 30 idle, b 40 idle", 4, 0, 2, "true [b 40 idle b 30 idle]"},
	} {
		p := NewPool(test.limit)
		synctest.Test(t, func(t *testing.T) {
			closed := open(t, p, test.open)
			p.Set(test.limit - test.free)
			admitted := p.Admit("a", test.bytes)
			if got := fmt.Sprint(admitted, *closed); got != test.want || p.Used() != test.limit {
				t.Errorf("%s: %s with %d bytes, want %s", name, got, p.Used(), test.want)
			}
		})
		if len(p.connections.byAddress) > 0 {
			t.Errorf("%s: an address is left", name)
		}
	}
}

func TestAdmit_PausesTheSearchForIdleConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(1)
		open(t, p, "a 14 idle")
		for _, want := range []bool{false, false, true} {
			time.Sleep(idleSearchPause / 2)
			if got := p.Admit("a", 1); got != want {
				t.Errorf("admitted: %t", got)
			}
		}
	})
}

func TestList_CountsAnEvictedConnectionOnce(t *testing.T) {
	p := NewPool(1)
	unlist := p.List(&Connection{Address: "a", Bytes: 1, LastUse: func() (time.Time, bool) { return time.Time{}, true }, Close: func() {}})
	open(t, p, "a 0 busy")
	p.Admit("a", 1)
	unlist()
	if got := p.connections.byAddress["a"].bytes; got != 1 {
		t.Errorf("the address has %d bytes", got)
	}
}
