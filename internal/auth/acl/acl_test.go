package acl

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"testing"
)

var alice = Subject{Principal: UserNamed("alice"), Host: netip.MustParseAddr("10.1.2.3")}

func indexOf(bindings ...Binding) *Index {
	var x Index
	for _, b := range bindings {
		x = x.With(b)
	}
	return &x
}

func topicACL(p Permission, op Operation, pattern PatternType, name string) Binding {
	return Binding{Topic, pattern, name, "User:alice", Wildcard, op, p}
}

func TestDecide_NamesTheRule(t *testing.T) {
	x := indexOf(topicACL(Allow, Read, Prefixed, "app"), topicACL(Allow, Read, Literal, "app.secret.keys"),
		topicACL(Deny, Read, Prefixed, "app.secret"), topicACL(Allow, AlterConfigs, Literal, "app"))
	p := Policy{AllowIfNoACL: true, SuperUsers: []Principal{UserNamed("root")}}
	for action, want := range map[Action]string{
		Read.On(Topic, "app.orders"):      "true ALLOW User:alice from * to READ on TOPIC:PREFIXED:app",
		Read.On(Topic, "app.secret.keys"): "false DENY User:alice from * to READ on TOPIC:PREFIXED:app.secret",
		Describe.On(Topic, "app.secret"):  "true ALLOW User:alice from * to READ on TOPIC:PREFIXED:app",
		DescribeConfigs.On(Topic, "app"):  "true ALLOW User:alice from * to ALTER_CONFIGS on TOPIC:LITERAL:app",
		Write.On(Topic, "app"):            "false " + string(NoMatch),
		Write.On(Topic, "ap"):             "true " + string(Unprotected),
		Read.On(Group, "app"):             "true " + string(Unprotected),
		Read.On(99, "app"):                "false " + string(NoMatch),
	} {
		if d := p.Decide(x, alice, action); fmt.Sprint(d.Allowed, " ", d.Rule()) != want {
			t.Errorf("%s: got %v %s, want %s", action, d.Allowed, d.Rule(), want)
		}
		if !p.Decide(x, Subject{Principal: UserNamed("root")}, action).Allowed {
			t.Errorf("%s: super user denied", action)
		}
	}
	if n := testing.AllocsPerRun(10, func() { p.Decide(x, alice, Read.On(Topic, "app.orders")) }); n > 0 {
		t.Errorf("Decide allocates %v times", n)
	}
}

func TestDecide_Hosts(t *testing.T) {
	for _, c := range []struct {
		pattern, client string
		want            bool
	}{
		{"10.1.2.3", "10.1.2.3", true}, {"10.1.2.3", "::ffff:10.1.2.3", true}, {"10.1.2.3", "10.1.2.4", false},
		{"10.1.2.9/24", "10.1.2.255", true}, {"010.001.2.0/24", "10.1.2.3", true}, {"10.1.2.0/24", "10.1.3.0", false},
		{"0:0:0:0:0:0:0:1", "::1", true}, {"::1", "::1", false}, {"::1/128", "::1", true}, {"fe80::/10", "fe80::1%eth0", true},
		{"::/0", "10.1.2.3", false}, {"0.0.0.0/0", "::1", false}, {"localhost", "127.0.0.1", false}, {"10.0.0.0/33", "10.0.0.0", false},
	} {
		x := indexOf(Binding{Topic, Literal, "t", "User:*", c.pattern, All, Allow})
		if got := new(Policy).Decide(x, Subject{Principal: alice.Principal, Host: netip.MustParseAddr(c.client)}, Read.On(Topic, "t")); got.Allowed != c.want {
			t.Errorf("%s from %s: allowed = %v", c.pattern, c.client, got.Allowed)
		}
	}
}

// scan is the decision for alice, who is also the given principals, without an index.
func scan(bindings []Binding, a Action, byDefault bool, also ...string) bool {
	allowed := false
	for _, b := range bindings {
		if b.Type != a.Type || !b.covers(a.Name) {
			continue
		}
		byDefault = false
		if b.Principal != "User:alice" && b.Principal != "User:*" && !slices.Contains(also, b.Principal) || b.Host == "10.9.9.9" {
			continue
		}
		named := b.Operation == All || b.Operation == a.Operation
		if b.Permission == Deny && named {
			return false
		}
		allowed = allowed || b.Permission == Allow && (named || a.Operation == Describe)
	}
	return allowed || byDefault
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func TestIndex_AgreesWithScan(t *testing.T) {
	names := []string{"a", "ab", "abc", "abd", "abcde", "b", "bab", "baa"}
	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(seed, 0))
		p := Policy{AllowIfNoACL: seed%2 == 0}
		var x Index
		var held []Binding
		for range 60 {
			before, rebuilt := x, indexOf(held...)
			b := Binding{
				pick(r, Topic, Topic, Group), pick(r, Literal, Prefixed), pick(r, names...),
				pick(r, "User:alice", "User:alice", "User:al", "User:*", "Group:alice", "Group:*"),
				pick(r, "*", "10.0.0.0/8", "10.9.9.9"), pick(r, All, Read, Write, Describe), pick(r, Allow, Allow, Deny),
			}
			if r.IntN(10) == 0 {
				b.Pattern, b.Name = Literal, Wildcard
			}
			if i := r.IntN(30); i < len(held) {
				b = held[i]
				x, held = x.Without(b), slices.Delete(held, i, i+1)
			} else {
				x, held = x.With(b), append(held, b)
			}
			if !reflect.DeepEqual(&before, rebuilt) || x.Contains(b) != slices.Contains(held, b) {
				t.Fatalf("seed %d: index is not canonical or not persistent after %s", seed, b)
			}
			writes := false
			for _, name := range append(names, "z") {
				for _, a := range []Action{Write.On(Topic, name), Write.On(Topic, name+"z"), Describe.On(Topic, name), Read.On(Group, name)} {
					want := scan(held, a, p.AllowIfNoACL)
					if p.Decide(&x, alice, a).Allowed != want {
						t.Fatalf("seed %d: %s: want %v under %v", seed, a, want, held)
					}
					writes = writes || want && a.Operation == Write
				}
			}
			if p.MayWriteSomeTopic(&x, alice) != writes {
				t.Fatalf("seed %d: MayWriteSomeTopic: want %v under %v", seed, writes, held)
			}
		}
	}
}

func FuzzParseCIDR(f *testing.F) {
	for _, s := range []string{"10.0.0.1/8", "[::1]/64", "::ffff:1.2.3.4/96", "1.2.3.256/8", "/", "[:/1"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		got, err := ParseCIDR(s)
		if got.IsValid() != (err == nil) {
			t.Fatalf("%q: %v, %v", s, got, err)
		}
		if want, err := netip.ParsePrefix(s); err == nil && !want.Addr().Is4In6() && got != want.Masked() {
			t.Fatalf("%q: got %v, want %v", s, got, want.Masked())
		}
	})
}

func BenchmarkDecide_10000ACLs(b *testing.B) {
	var x Index
	for i := range 10_000 {
		x = x.With(Binding{Topic, Literal + PatternType(i/100%2), fmt.Sprint("orders-", i/100), fmt.Sprint("User:app-", i%100), "10.0.0.0/8", Write, Allow})
	}
	var p Policy
	for b.Loop() {
		if !p.Decide(&x, Subject{Principal: UserNamed("app-42"), Host: alice.Host}, Write.On(Topic, "orders-52")).Allowed {
			b.Fatal("denied")
		}
	}
}
