package authz

import (
	"fmt"
	"testing"

	"sluice/internal/auth/acl"
)

func TestAuthorizer_KeepsFewSelections(t *testing.T) {
	var x acl.Index
	for i := range 100 {
		x = x.With(acl.Binding{
			Type: acl.Topic, Pattern: acl.Literal, Name: "t", Principal: fmt.Sprint("Group:", i), Host: "*", Operation: acl.Read, Permission: acl.Allow,
		})
	}
	a := New(acl.Policy{}, nil)
	a.Load(func() *acl.Index { return &x })
	for i := range maxSelections + 10 {
		groups, _ := acl.NewGroups(fmt.Sprint(i))
		if a.Decide(acl.Subject{Groups: groups}, acl.Read.On(acl.Topic, "t")).Allowed != (i < 100) {
			t.Fatalf("wrong decision for group %d", i)
		}
	}
	kept := 0
	for range a.policy.Selections.(*selections).byKey.Range {
		kept++
	}
	if kept != 10 {
		t.Errorf("keeps %d selections", kept)
	}
}
