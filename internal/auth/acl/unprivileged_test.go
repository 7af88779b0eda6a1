package acl

import (
	"maps"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func FuzzUnprivilegedIn(f *testing.F) {
	f.Add([]byte(`{"2":"User:node"}`))
	f.Add([]byte(`{"x":1}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		var received, sent kmsg.DescribeQuorumResponse
		received.UnknownTags.Set(unprivilegedTag, data)
		u := UnprivilegedIn(&received)
		u.AddTo(&sent)
		if again := UnprivilegedIn(&sent); !maps.Equal(again, u) {
			t.Errorf("%v became %v", u, again)
		}
	})
}
