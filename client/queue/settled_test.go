package queue

import (
	"slices"
	"testing"

	"sluice/protocol/ext/queuewire"
)

func FuzzParseSettled(f *testing.F) {
	for _, list := range []string{"[[1,2],[5,9]]", "[[5,9],[1,2]]", "[[2,2]]", "[[-1,2]]", "[[1]]", "{"} {
		f.Add(list)
	}
	f.Fuzz(func(t *testing.T, list string) {
		runs, _ := parseSettled(queuewire.SettledPrefix + list)
		again, err := parseSettled(formatSettled(runs))
		if err != nil || !slices.Equal(runs, again) {
			t.Errorf("%v came back as %v, %v", runs, again, err)
		}
	})
}
