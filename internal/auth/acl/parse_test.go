package acl

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestOperation_Names(t *testing.T) {
	for o, want := range map[Operation]string{0: "UNKNOWN", AnyOperation: "ANY", TwoPhaseCommit + 1: "UNKNOWN"} {
		if got := o.String(); got != want {
			t.Errorf("%d is %s, want %s", o, got, want)
		}
	}
	if o, ok := ParseOperation("describe-configs"); !ok || o != DescribeConfigs {
		t.Errorf("%s, %v", o, ok)
	}
}

func TestParseCIDR(t *testing.T) {
	for text, want := range map[string]string{
		"255.0.0.255/32":    "255.0.0.255/32",
		"256.0.0.0/8":       "Value [256] not in range [0,255]",
		"::/0":              "::/0",
		"::/-1":             "Could not parse [::/-1] - prefix length must be between 0 and 128",
		"::/129":            "Could not parse [::/129] - prefix length must be between 0 and 128",
		"[::1]/128":         "::1/128",
		"[::11/128":         "Could not parse [[::11]",
		"1::1]/128":         "Could not parse [1::1]]",
		"::ffff:1.2.3.4/96": "Could not parse [::ffff:1.2.3.4] - not an IPv6 address",
	} {
		p, err := ParseCIDR(text)
		got := p.String()
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
}

func TestParseSuperUsers(t *testing.T) {
	if users, err := ParseSuperUsers("User:a; ;User:CN=b,O=c;"); err != nil || fmt.Sprint(users) != "[User:a User:CN=b,O=c]" {
		t.Errorf("%v, %v", users, err)
	}
	if users, err := ParseSuperUsers("User:a;b"); err == nil {
		t.Errorf("a name without a type gives %v", users)
	}
}

func TestUnprivilegedIn(t *testing.T) {
	for _, test := range []struct {
		tag     uint32
		encoded string
		want    int
	}{{unprivilegedTag, `{"2":"User:a"}`, 1}, {unprivilegedTag + 1, `{"2":"User:a"}`, 0}, {unprivilegedTag, `{"2":"User:a","x":""}`, 0}} {
		var received, sent kmsg.DescribeQuorumResponse
		received.UnknownTags.Set(test.tag, []byte(test.encoded))
		u := UnprivilegedIn(&received)
		u.AddTo(&sent)
		if len(u) != test.want || sent.UnknownTags.Len() != test.want {
			t.Errorf("%+v: %v, passed on in %d tags", test, u, sent.UnknownTags.Len())
		}
	}
}
