package movelist

import (
	"slices"
	"testing"
)

// An operator can set the config to anything.
func FuzzParseList(f *testing.F) {
	for _, text := range []string{"", "t:0:1", "t:0:1:disk,u:2:3", "t:-1:1,t:0:99999999999,t:0,t:0:1:2,::"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		l := parse(text)
		if slices.ContainsFunc(l, func(e Entry) bool { return e.ID.Partition < 0 || e.Broker < 0 }) || !slices.Equal(parse(l.String()), l) {
			t.Errorf("%q becomes %v", text, l)
		}
	})
}
