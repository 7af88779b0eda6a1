package hold

import "testing"

func TestHold_DoublesWithEachRelapse(t *testing.T) {
	var h Hold
	nowMs := int64(0)
	for _, c := range []struct{ calmMs, wantMs int64 }{
		{0, 10_000}, {0, 20_000}, {599_999, 40_000}, {0, 80_000}, {0, 160_000}, {0, 320_000}, {0, 320_000}, {600_000, 10_000},
	} {
		nowMs += c.calmMs
		h.Begin(2000, nowMs)
		if h.Over(nowMs, nowMs+c.wantMs-1) || !h.Over(nowMs, nowMs+c.wantMs) {
			t.Errorf("%+v: the hold is %d ms", c, h.lengthMs)
		}
		nowMs += c.wantMs
		h.End(nowMs)
	}
}
