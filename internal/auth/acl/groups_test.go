package acl

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func memberOf(t testing.TB, names ...string) Subject {
	t.Helper()
	groups, err := NewGroups(names...)
	if err != nil {
		t.Fatal(err)
	}
	return Subject{Principal: alice.Principal, Host: alice.Host, Groups: groups}
}

type selectionMap map[SelectionKey]Selection

func (m selectionMap) Put(key SelectionKey, s Selection) { m[key] = s }
func (m selectionMap) Get(key SelectionKey) (Selection, bool) {
	s, found := m[key]
	return s, found
}

// One cache lasts through all changes, and the patterns grow past fewGroups, so a stale selection shows.
func TestGroups_AgreeWithScan(t *testing.T) {
	for seed := range uint64(30) {
		r := rand.New(rand.NewPCG(seed, 0))
		var names, principals []string
		for range r.IntN(6) {
			names = append(names, fmt.Sprint(r.IntN(40)))
			principals = append(principals, "Group:"+names[len(names)-1], "Group:*")
		}
		member, p := memberOf(t, names...), Policy{AllowIfNoACL: seed%2 == 0}
		if seed%3 != 0 {
			p.Selections = selectionMap{}
		}
		var x Index
		var held []Binding
		for range 200 {
			b := Binding{
				Topic, pick(r, Literal, Prefixed), pick(r, "a", "ab"), pick(r, "Group:", "Group:", "Group:", "User:") + fmt.Sprint(r.IntN(40)),
				pick(r, "*", "10.0.0.0/8", "10.9.9.9"), pick(r, All, Read, Write, Describe), pick(r, Allow, Allow, Allow, Deny),
			}
			if r.IntN(20) == 0 {
				b.Principal = pick(r, "Group:*", "Group:alice", "User:alice")
			}
			if i := r.IntN(120); i < len(held) {
				x, held = x.Without(held[i]), slices.Delete(held, i, i+1)
			} else {
				x, held = x.With(b), append(held, b)
			}
			writes := false
			for _, name := range []string{"a", "az", "ab", "abz", "z"} {
				for _, op := range []Operation{Read, Write, Describe} {
					want := scan(held, op.On(Topic, name), p.AllowIfNoACL, principals...)
					if p.Decide(&x, member, op.On(Topic, name)).Allowed != want {
						t.Fatalf("seed %d: %s on %s for %v: want %v under %v", seed, op, name, names, want, held)
					}
					writes = writes || want && op == Write
				}
			}
			if p.MayWriteSomeTopic(&x, member) != writes {
				t.Fatalf("seed %d: MayWriteSomeTopic for %v: want %v under %v", seed, names, writes, held)
			}
		}
		if !reflect.DeepEqual(&x, indexOf(held...)) {
			t.Fatalf("seed %d: the index is not canonical", seed)
		}
	}
}

func TestGroups_OnlyADenyReachesSubgroups(t *testing.T) {
	for _, others := range []int{0, fewGroups + 1} {
		x := *indexOf(
			Binding{Topic, Literal, "t", "User:*", Wildcard, Read, Allow},
			Binding{Topic, Literal, "t", "Group:/contractors", Wildcard, Read, Deny},
			Binding{Topic, Literal, "t", "Group:/ext/", Wildcard, Read, Deny},
			Binding{Topic, Literal, "t", "Group:guests", Wildcard, Read, Deny},
			Binding{Topic, Literal, "t", "Group:/staff", Wildcard, Write, Allow})
		for i := range others {
			x = x.With(Binding{Topic, Literal, "t", fmt.Sprint("Group:", i), Wildcard, Read, Allow})
		}
		for groups, want := range map[string][2]bool{ // reads, writes
			"/contractors": {false, false}, "/contractors/agency/night": {false, false}, "/staff /contractors/agency": {false, true},
			"/contractors-old /x/contractors": {true, false}, "guests/vip": {true, false},
			"/staff/interns": {true, false}, "/staff/interns /staff": {true, true},
			"/ext/a": {false, false}, "/ext": {false, false}, "/extra/a": {true, false},
			Doubtful("guests"): {false, false}, Doubtful("/contractors/agency"): {false, false}, Doubtful("/staff"): {true, false},
			Doubtful("/staff") + " /staff": {true, true},
		} {
			var p Policy
			member := memberOf(t, strings.Fields(groups)...)
			if got := [2]bool{p.Decide(&x, member, Read.On(Topic, "t")).Allowed, p.Decide(&x, member, Write.On(Topic, "t")).Allowed}; got != want {
				t.Errorf("%s, beside %d other groups: got %v, want %v", groups, others, got, want)
			}
		}
	}
}

func TestGroups_AreSelectedOnce(t *testing.T) {
	var x Index
	for i := range 100 {
		x = x.With(Binding{Topic, Literal, "t", fmt.Sprint("Group:", i), Wildcard, Read, Allow})
	}
	cache, member := selectionMap{}, memberOf(t, "0", "1", "2")
	p := Policy{Selections: cache}
	if n := testing.AllocsPerRun(10, func() { p.Decide(&x, member, Read.On(Topic, "t")) }); n > 0 {
		t.Errorf("Decide allocates %v times", n)
	}
	if kept := slices.Collect(maps.Values(cache)); len(kept) != 1 || len(kept[0]) != 1 {
		t.Errorf("keeps %v", kept)
	}
}

// Otherwise the small patterns would push the large ones out of the cache.
func TestGroups_AreSelectedOnlyFromAPatternWithMany(t *testing.T) {
	for groups, want := range map[int]int{fewGroups: 0, fewGroups + 1: 1} {
		x := *indexOf(topicACL(Allow, Write, Literal, "t"))
		for i := range groups {
			x = x.With(Binding{Topic, Literal, "t", fmt.Sprint("Group:", i), Wildcard, Read, Allow})
		}
		cache := selectionMap{}
		p := Policy{Selections: cache}
		if d := p.Decide(&x, memberOf(t, "0"), Read.On(Topic, "t")); !d.Allowed || len(cache) != want {
			t.Errorf("with a user and %d groups: %+v, and %d selections", groups, d, len(cache))
		}
	}
}

func TestNewGroups_RefusesTooManyAndASeparator(t *testing.T) {
	names := make([]string, MaxGroups+1)
	for i := range names {
		names[i] = fmt.Sprint("/", i, "/team") // ancestors do not count
	}
	memberOf(t, strings.Repeat("/a", maxGroupDepth))
	if got := len(memberOf(t, names[:MaxGroups]...).Groups.Names()); got != MaxGroups {
		t.Errorf("%d groups are left of the most that are allowed", got)
	}
	for _, refused := range [][]string{names, {"guests" + separator + "admins"}, {strings.Repeat("/a", maxGroupDepth+1)}} {
		if _, err := NewGroups(refused...); err == nil {
			t.Errorf("accepted %d names that begin with %q", len(refused), refused[0])
		}
	}
}

func TestGroups_NilHasNone(t *testing.T) {
	var none *Groups
	if none.Names() != nil || none.Digest() != 0 || none.GoString() != "nil" {
		t.Errorf("got %q, %d and %s", none.Names(), none.Digest(), none.GoString())
	}
}

func TestBinding_DeniesGroup(t *testing.T) {
	for b, want := range map[Binding]bool{
		{Principal: "Group:a", Permission: Deny}:  true,
		{Principal: "Group:a", Permission: Allow}: false,
		{Principal: "User:a", Permission: Deny}:   false,
	} {
		if b.DeniesGroup() != want {
			t.Errorf("%s for %s: %t", b.Permission, b.Principal, !want)
		}
	}
}

func TestGroups_AreKeysByTheirNames(t *testing.T) {
	key := func(names ...string) string { return fmt.Sprintf("%#v", memberOf(t, names...)) }
	if key("a", "b") != key("b", "a") || key("a", "b") == key("a") || key("a") == key() {
		t.Errorf("got %s, %s and %s", key("a", "b"), key("a"), key())
	}
}

func TestEncodePrincipal(t *testing.T) {
	user := kmsg.DefaultPrincipalData{Type: "User", Name: "alice"}
	if !slices.Equal(EncodePrincipal(user, nil), user.AppendTo(nil)) {
		t.Error("a principal without groups is not in Kafka's format")
	}
	encoded := EncodePrincipal(user, memberOf(t, "b", "a").Groups)
	if p, groups, err := DecodePrincipal(encoded); err != nil || p.Name != "alice" || !slices.Equal(groups.Names(), []string{"a", "b"}) {
		t.Errorf("got %v, %v, %v", p, groups.Names(), err)
	}
	if new(kmsg.DefaultPrincipalData).ReadFrom(encoded) == nil {
		t.Error("release 0.10 would read the principal without its groups")
	}
	for n := range encoded {
		if _, _, err := DecodePrincipal(encoded[:n]); err == nil {
			t.Errorf("accepted the first %d bytes", n)
		}
	}
	if _, _, err := DecodePrincipal(user.AppendTo([]byte(groupsPrefix))); err == nil {
		t.Error("accepted a principal that has lost its groups")
	}
}

func TestDecodePrincipal_TakesGroupsOnlyFromTheirTag(t *testing.T) {
	user := kmsg.DefaultPrincipalData{Type: "User", Name: "alice"}
	user.UnknownTags.Set(groupsTag+1, []byte("admins"))
	if p, groups, err := DecodePrincipal(EncodePrincipal(user, nil)); err != nil || p.Name != "alice" || groups != nil {
		t.Errorf("in Kafka's format: %v, %q, %v", p, groups.Names(), err)
	}
	if _, groups, err := DecodePrincipal(user.AppendTo([]byte(groupsPrefix))); err == nil {
		t.Errorf("took %q from another tag", groups.Names())
	}
}

func FuzzDecodePrincipal(f *testing.F) {
	f.Add(EncodePrincipal(kmsg.DefaultPrincipalData{Type: "User", Name: "alice"}, memberOf(f, "a", "b").Groups))
	f.Fuzz(func(t *testing.T, encoded []byte) {
		if _, groups, err := DecodePrincipal(encoded); err == nil && len(groups.Names()) > MaxGroups {
			t.Fatalf("%d groups", len(groups.Names()))
		}
	})
}
