package catalog

import "testing"

func TestNewestCopy(t *testing.T) {
	lost, replacement := &Segment{State: Copied, StartedMs: 1}, &Segment{State: Copied, StartedMs: 2}
	next, unfinished := &Segment{State: Copied, StartedMs: 2, StartOffset: 1}, &Segment{State: Copying, StartedMs: 3}
	for i, test := range []struct {
		segments []*Segment
		want     *Segment
	}{
		{[]*Segment{unfinished}, nil},
		{[]*Segment{replacement, lost, unfinished}, replacement},
		{[]*Segment{lost, replacement, next}, next},
	} {
		if got := NewestCopy(test.segments); got != test.want {
			t.Errorf("case %d: %+v, want %+v", i, got, test.want)
		}
	}
}
