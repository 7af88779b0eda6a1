package acl

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestPolicyIn(t *testing.T) {
	sent := Policy{SuperUsers: []Principal{UserNamed("root")}, AllowIfNoACL: true}
	var intact, otherTag, damaged kmsg.EnvelopeRequest
	sent.AddTo(&intact)
	otherTag.UnknownTags.Set(policyTag+1, []byte(`{"AllowIfNoACL":true}`))
	damaged.UnknownTags.Set(policyTag, []byte(`{"AllowIfNoACL":true,"SuperUsers":1}`))
	for name, c := range map[string]struct {
		envelope *kmsg.EnvelopeRequest
		want     Policy
		found    bool
	}{
		"intact":          {&intact, sent, true},
		"another tag":     {&otherTag, Policy{}, false},
		"partly readable": {&damaged, Policy{}, true},
	} {
		if got, found := PolicyIn(c.envelope); !reflect.DeepEqual(got, c.want) || found != c.found {
			t.Errorf("%s: got %+v, %t", name, got, found)
		}
	}
}
