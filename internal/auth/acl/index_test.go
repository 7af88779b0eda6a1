package acl

import (
	"slices"
	"testing"
)

func TestDecide_ImpliedOperations(t *testing.T) {
	implied := map[Operation][]Operation{Describe: {Read, Write, Delete, Alter}, DescribeConfigs: {AlterConfigs}}
	for allowed := Read; allowed.Known(); allowed++ {
		x := indexOf(topicACL(Allow, allowed, Literal, "t"))
		for asked := Read; asked.Known(); asked++ {
			want := asked == allowed || slices.Contains(implied[asked], allowed)
			if new(Policy).Decide(x, alice, asked.On(Topic, "t")).Allowed != want {
				t.Errorf("%s under an ACL for %s: want %v", asked, allowed, want)
			}
		}
	}
}

func TestDecide_TellsPrincipalsOfOneNameApartByType(t *testing.T) {
	x := indexOf(Binding{Topic, Literal, "t", "Service:alice", Wildcard, Read, Allow})
	for principalType, want := range map[string]bool{"Service": true, "User": false} {
		subject := Subject{Principal: Principal{Type: principalType, Name: "alice"}, Host: alice.Host}
		if new(Policy).Decide(x, subject, Read.On(Topic, "t")).Allowed != want {
			t.Errorf("%s is allowed: %t", subject.Principal, !want)
		}
	}
}

func TestIndex_IgnoresWhatItCannotHold(t *testing.T) {
	held, unknown := topicACL(Allow, Write, Literal, "t"), Binding{Type: 99}
	x := indexOf(held, unknown).Without(topicACL(Allow, Read, Literal, "t"))
	if !x.Contains(held) || x.Contains(unknown) {
		t.Errorf("holds the known binding: %v, the unknown one: %v", x.Contains(held), x.Contains(unknown))
	}
}

// The node that "ab" and "ac" share has no value.
func TestTrie_VisitsOnlyValues(t *testing.T) {
	tree := withValue(withValue(nil, "ab", 1), "ac", 2)
	var seen []int
	eachPrefix(tree, "abc", func(v int) { seen = append(seen, v) })
	if !slices.Equal(seen, []int{1}) || anyValue(tree, func(v int) bool { return v == 0 }) {
		t.Errorf("the prefixes have the values %v", seen)
	}
}
