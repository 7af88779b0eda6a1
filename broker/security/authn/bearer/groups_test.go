package bearer

import (
	"fmt"
	"strings"
	"testing"

	"sluice/internal/auth/acl"
)

func TestGroupsIn_AnAmbiguousNameEscapesNoDeny(t *testing.T) {
	for _, c := range []struct {
		claim           any
		group           string
		allowed, denied bool
	}{
		{"staff contractors", "contractors", false, true},
		{"Domain Users staff", "Domain Users", false, true},
		{"Domain Users", "Domain Users", true, true},
		{"staff /ext/a", "/ext", false, true},
		{[]any{"staff,contractors"}, "contractors", false, true},
		{[]any{"x", "staff; Field Staff"}, "Field Staff", false, true},
		{[]any{"/staff /ext/a"}, "/ext/", false, true},
		{[]any{"CN=a,DC=x,CN=b,DC=x"}, "CN=b,DC=x", false, true},
		{[]any{"Sales, EMEA"}, "Sales, EMEA", true, true},
		{[]any{"Sales Managers"}, "Sales", false, false},
		{[]any{"Sales Managers, EMEA"}, "Sales", false, false},
		{[]any{"ext & partners, EU"}, "ext", false, false},
		{[]any{"ext & partners, EU"}, "ext & partners", false, true},
	} {
		groups, err := groupsIn(map[string]any{"groups": c.claim}, "groups")
		if err != nil {
			t.Fatal(err)
		}
		reads := func(permission acl.Permission, others ...acl.Binding) bool {
			var index acl.Index
			for _, b := range append(others, readsTopic("Group:"+c.group, permission)) {
				index = index.With(b)
			}
			return new(acl.Policy).Decide(&index, acl.Subject{Principal: acl.UserNamed("u"), Groups: groups}, acl.Read.On(acl.Topic, "t")).Allowed
		}
		if allowed, denied := reads(acl.Allow), !reads(acl.Deny, readsTopic("User:u", acl.Allow)); allowed != c.allowed || denied != c.denied {
			t.Errorf("%q: for %q, an ALLOW applies: %t; a DENY: %t", c.claim, c.group, allowed, denied)
		}
	}
	if _, err := groupsIn(map[string]any{"groups": strings.Repeat("a ", maxParts)}, "groups"); err == nil {
		t.Error("took a string with too many parts")
	}
}

func TestGroups_PartsCountTowardsTheLimit(t *testing.T) {
	for count, refused := range map[int]bool{333: false, 334: true} {
		var claim []any
		for i := range count {
			claim = append(claim, fmt.Sprintf("Sales%d, West%[1]d - EU%[1]d (RW)", i))
		}
		_, err := groupsIn(map[string]any{"groups": claim}, "groups")
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "parts of a name") {
			t.Errorf("%d groups: %v", count, err)
		}
	}
}

func readsTopic(principal string, permission acl.Permission) acl.Binding {
	return acl.Binding{Type: acl.Topic, Pattern: acl.Literal, Name: "t", Principal: principal, Host: acl.Wildcard, Operation: acl.Read, Permission: permission}
}
