package acl

import (
	"slices"
	"testing"
)

// DeleteAcls removes what a filter selects, so each field must narrow it.
func TestFilter_Matches(t *testing.T) {
	b := topicACL(Allow, Read, Prefixed, "app")
	if !Everything().Matches(b) || !b.Filter().Matches(b) {
		t.Errorf("%s is not selected", b)
	}
	for _, change := range []func(*Binding){
		func(b *Binding) { b.Type = Group },
		func(b *Binding) { b.Pattern = Literal },
		func(b *Binding) { b.Name = "app.orders" },
		func(b *Binding) { b.Principal = "User:*" },
		func(b *Binding) { b.Host = "10.1.2.3" },
		func(b *Binding) { b.Operation = All },
		func(b *Binding) { b.Permission = Deny },
	} {
		other := b
		change(&other)
		if other.Filter().Matches(b) {
			t.Errorf("the filter of %s selects %s", other, b)
		}
	}
	for name, want := range map[*string]bool{nil: true, new("app.orders"): true, new("ap"): false} {
		f := Everything()
		f.Pattern, f.Name = Match, name
		if f.Matches(b) != want {
			t.Errorf("MATCH of %v: want %v", name, want)
		}
	}
}

func TestDescribed_GroupsByResource(t *testing.T) {
	group := topicACL(Allow, Read, Prefixed, "b")
	group.Type = Group
	bindings := []Binding{
		topicACL(Allow, Read, Literal, "a"), topicACL(Allow, Write, Literal, "a"),
		topicACL(Allow, Read, Prefixed, "a"), topicACL(Allow, Read, Prefixed, "b"), group,
	}
	resources := Described(slices.Clone(bindings))
	if got := FromDescribed(resources); len(resources) != 4 || !slices.Equal(got, bindings) {
		t.Errorf("%d resources with %v", len(resources), got)
	}
}
