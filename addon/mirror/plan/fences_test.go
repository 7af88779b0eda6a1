package plan

import (
	"slices"
	"strconv"
	"testing"

	"github.com/cockroachdb/datadriven"

	"sluice/internal/auth/acl"
	"sluice/protocol/ext/mirror"
)

// groupFences returns DENYs that each shut everyone out of a group.
func groupFences(count int) (all []acl.Binding) {
	for i := range count {
		all = append(all, acl.Binding{
			Type: acl.Group, Pattern: acl.Literal, Name: strconv.Itoa(i),
			Principal: "User:*", Host: "*", Operation: acl.Read, Permission: acl.Deny,
		})
	}
	return all
}

// The digests must fit into a record. A DENY beyond the limit is still copied, and no stop lifts it.
func TestACLView_LimitsTheFences(t *testing.T) {
	p, err := ACLView{Source: groupFences(maxFences + 1), Scope: Scope{Goal: mirror.Drain}, LiftFences: true}.Plan()
	if err != nil || len(p.Fences) != maxFences || len(p.ACLs[ToLift]) != maxFences || len(p.ACLs[ToCreate]) != maxFences+1 {
		t.Errorf("%d fences, %d lifted, %d created: %v", len(p.Fences), len(p.ACLs[ToLift]), len(p.ACLs[ToCreate]), err)
	}
}

func TestACLPlan_LimitsThePinnedFindings(t *testing.T) {
	for _, c := range []struct {
		fences        int
		lift          bool
		found, pinned int
	}{
		{pinnedDenials + 1, false, pinnedDenials + 1, pinnedDenials},
		{pinnedDenials, true, pinnedDenials, pinnedDenials},
		{pinnedDenials + 1, true, pinnedDenials + 2, pinnedDenials + 1}, // one more finding has their number
	} {
		v := ACLView{Source: groupFences(c.fences), Scope: Scope{Goal: mirror.Drain}, LiftFences: c.lift}
		first, _ := v.Plan()
		v.Local, v.Owned, v.Fences = first.ACLs[ToCreate], first.Owned, first.Fences
		second, _ := v.Plan()
		found, pinned := 0, 0
		for _, f := range second.Findings() {
			found++
			if f.Pinned {
				pinned++
			}
		}
		if found != c.found || pinned != c.pinned {
			t.Errorf("%+v: %d findings, of which %d are pinned", c, found, pinned)
		}
	}
}

func TestLimits(t *testing.T) {
	for pair, want := range map[string]bool{
		"!a:topic:t a:topic:t":                                true,
		"a:topic:t a:topic:t":                                 false,
		"!b:topic:t a:topic:t":                                false,
		"!*:topic:t a:topic:t":                                true,
		"!a:topic:t *:topic:t":                                true,
		"!a:group:t a:topic:t":                                false,
		"!a:group:* a:topic:t":                                false,
		"!a:topic:* a:topic:t":                                true,
		"!a:topic:t a:topic:*":                                true,
		"!a:topic:*... a:topic:t":                             false, // only a literal * is the wildcard
		"!a:topic:ord... a:topic:orders":                      true,
		"!a:topic:ord a:topic:orders":                         false,
		"!a:topic:ord... a:topic:t":                           false,
		"!a:topic:t:write a:topic:t":                          false,
		"!a:topic:t:all a:topic:t":                            true,
		"!a:topic:t a:topic:t:all":                            true,
		"!a:topic:t:describe a:topic:t":                       true, // the right to read includes that to describe
		"!a:topic:t:describe_configs a:topic:t:alter_configs": true,
		"!a:topic:t a:topic:t:describe":                       false,
	} {
		s := script{TestData: &datadriven.TestData{Input: "pair " + pair}}
		if b := s.bindings("pair"); limits(b[0], b[1]) != want {
			t.Errorf("%s: want %v", pair, want)
		}
	}
}

func TestACLView_Reached(t *testing.T) {
	v := ACLView{Local: []acl.Binding{
		{Type: acl.Topic, Pattern: acl.Prefixed, Name: "own", Permission: acl.Allow},
		{Type: acl.Topic, Pattern: acl.Prefixed, Name: "allowed", Permission: acl.Allow},
		{Type: acl.Topic, Pattern: acl.Prefixed, Name: "denied", Permission: acl.Deny},
		{Type: acl.Group, Pattern: acl.Prefixed, Name: "group", Permission: acl.Allow},
	}}
	for _, b := range v.Local[1:] {
		v.Owned = append(v.Owned, digestOf(b))
	}
	slices.Sort(v.Owned)
	if got := v.Reached([]string{"allowed1", "denied1", "group1", "own1"}); !slices.Equal(got, []string{"allowed1"}) {
		t.Errorf("reached %q", got)
	}
}

func TestLimits_AnyUserMayBeInAGroup(t *testing.T) {
	for _, ofGroup := range []int{0, 1} {
		b := script{TestData: &datadriven.TestData{Input: "pair !b:topic:t a:topic:t"}}
		pair := b.bindings("pair")
		pair[ofGroup].Principal = "Group:ops"
		if !limits(pair[0], pair[1]) {
			t.Errorf("%s does not limit %s", pair[0], pair[1])
		}
	}
}
