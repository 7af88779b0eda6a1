package partlog

import "testing"

func TestSetWrittenMs(t *testing.T) {
	for name, test := range map[string]struct {
		offset, atMs int64
		want         string
	}{
		"from a later segment on": {3, 700, "[500 700 700]"},
		"an unknown time":         {3, 0, "[500 500 500]"},
		"a time in the future":    {4, 9000, "[500 500 1000]"},
	} {
		r := prepared(t, func(r *rig) { r.mem.SetClock(func() int64 { return 500 }) }, 2, 2, 2)
		r.SetWrittenMs(test.offset, test.atMs)
		expect(t, name, []int64{r.WrittenMs(1), r.WrittenMs(2), r.WrittenMs(5)}, test.want)
	}
}
