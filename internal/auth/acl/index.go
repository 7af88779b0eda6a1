package acl

import (
	"net/netip"
	"slices"
)

// Index is an immutable collection of bindings, keyed by resource pattern and then by principal. A
// lookup takes time in proportion to the length of those names, not to the number of bindings. The
// zero value is empty.
type Index struct {
	literal, prefixed [User + 1]*trie[*byPrincipal] // by resource type, then name
}

// byPrincipal holds the rules of one resource pattern, by the principal's name.
type byPrincipal = trie[*[]*rule]

// A rule is a parsed Binding.
type rule struct {
	Binding
	principal Principal
	hosts     netip.Prefix
}

// With returns an index that also holds b. It ignores a binding that cannot match any request.
func (x Index) With(b Binding) Index {
	return x.update(b, func(rules []*rule, at int, _ bool) []*rule {
		principal, _ := ParsePrincipal(b.Principal)
		return slices.Insert(rules, at, &rule{b, principal, hostRange(b.Host)})
	})
}

// Without undoes one call of With.
func (x Index) Without(b Binding) Index {
	return x.update(b, func(rules []*rule, at int, found bool) []*rule {
		if !found {
			return rules
		}
		return slices.Delete(rules, at, at+1)
	})
}

// Contains reports whether the index holds b.
func (x Index) Contains(b Binding) bool {
	root := x.root(b)
	if root == nil {
		return false
	}
	principal, _ := ParsePrincipal(b.Principal)
	_, found := slices.BinarySearchFunc(rulesOf(valueAt(*root, b.Name), principal.Name), b, (*rule).Compare)
	return found
}

// update applies edit to a copy of the sorted rules among which b belongs.
func (x Index) update(b Binding, edit func(rules []*rule, at int, found bool) []*rule) Index {
	root := x.root(b)
	if root == nil {
		return x
	}
	principal, _ := ParsePrincipal(b.Principal)
	principals := valueAt(*root, b.Name)
	rules := slices.Clone(rulesOf(principals, principal.Name))
	at, found := slices.BinarySearchFunc(rules, b, (*rule).Compare)
	var value *[]*rule
	if rules = edit(rules, at, found); len(rules) > 0 {
		value = &rules
	}
	*root = withValue(*root, b.Name, withValue(principals, principal.Name, value))
	return x
}

// root returns the field of x that holds b, or nil if b's resource type is unknown.
func (x *Index) root(b Binding) **trie[*byPrincipal] {
	switch {
	case !b.Type.Known():
		return nil
	case b.Pattern == Literal:
		return &x.literal[b.Type]
	}
	return &x.prefixed[b.Type]
}

func rulesOf(principals *byPrincipal, name string) []*rule {
	if rules := valueAt(principals, name); rules != nil {
		return *rules
	}
	return nil
}

// A search collects the rules that apply to a subject and an operation.
type search struct {
	Subject
	operation   Operation
	covered     bool // the resource has bindings, for any principal
	allow, deny *Binding
}

func newSearch(s Subject, op Operation) search {
	s.Host = s.Host.Unmap().WithZone("")
	return search{Subject: s, operation: op}
}

// visitPatterns visits the wildcard and the prefixes that match a name, least specific first.
func (s *search) visitPatterns(x *Index, t ResourceType, name string) {
	s.visit(valueAt(x.literal[t], Wildcard))
	eachPrefix(x.prefixed[t], name, s.visit)
}

// visit considers the rules of one resource pattern. Later matches replace earlier ones.
func (s *search) visit(principals *byPrincipal) {
	if principals == nil {
		return
	}
	s.covered = true
	for _, p := range [...]Principal{UserNamed(Wildcard), s.Principal} {
		for _, r := range rulesOf(principals, p.Name) {
			if r.principal.Type != p.Type || r.Host != Wildcard && !r.hosts.Contains(s.Host) {
				continue
			}
			named := r.Operation == s.operation || r.Operation == All
			if r.Permission == Allow && (named || r.Operation.Implies(s.operation)) {
				s.allow = &r.Binding
			} else if named {
				s.deny = &r.Binding
			}
		}
	}
}
