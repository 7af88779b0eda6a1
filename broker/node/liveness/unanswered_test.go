package liveness

import "testing"

func TestUnanswered(t *testing.T) {
	for name, c := range map[string]struct {
		voters, node id
		unreachable  []id
		want         bool
	}{
		"a voter without both others":        {3, 1, []id{2, 3}, true},
		"a voter without one other":          {3, 1, []id{2}, false},
		"one of two voters":                  {2, 1, []id{2}, false},
		"a broker without most voters":       {3, 4, []id{1, 2}, true},
		"a broker without one voter":         {3, 4, []id{1}, false},
		"a broker without the only voter":    {1, 4, []id{1}, true},
		"a voter of five without two voters": {5, 1, []id{2, 3}, false},
	} {
		cl := newCluster(5, c.voters, nil)
		for _, other := range c.unreachable {
			cl.cut[[2]id{c.node, other}] = true
		}
		unansweredAfter := func(ms int64) bool {
			cl.run(ms)
			return cl.detectors[c.node].Unanswered(cl.nowMs, true)
		}
		if early, late := unansweredAfter(timeoutMs*7/10), unansweredAfter(timeoutMs*3/10); early || late != c.want {
			t.Errorf("%s: %v before the timeout, and %v after it", name, early, late)
		}
		if !cl.detectors[c.node].Unanswered(cl.nowMs, false) {
			t.Errorf("%s: an expired session has no effect", name)
		}
		clear(cl.cut)
		if unansweredAfter(timeoutMs / pulsesPerTimeout) {
			t.Errorf("%s: an answer has no effect", name)
		}
	}
}

func TestUnanswered_NotAfterARefusalOrAPause(t *testing.T) {
	for name, outcome := range map[string]func(*Detector, Envelope, int64){
		"refused":     func(d *Detector, e Envelope, _ int64) { d.Refused(e) },
		"unsupported": (*Detector).Unsupported,
	} {
		d := newCluster(3, 3, nil).detectors[1]
		for nowMs := int64(2); nowMs < 20*timeoutMs; nowMs++ {
			for _, e := range d.Tick(7, nowMs) {
				outcome(d, e, nowMs)
			}
			if d.Unanswered(nowMs, false) {
				t.Fatalf("%s, at %d ms", name, nowMs)
			}
		}
	}
	d := newCluster(3, 3, nil).detectors[1]
	if sent := d.Tick(7, d.NextMs()); len(sent) != 2 || d.Unanswered(5*timeoutMs, false) {
		t.Errorf("after a pause with %d pulses in flight", len(sent))
	}
}
