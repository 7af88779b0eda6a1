package acl

import (
	"net/netip"
	"slices"
)

// Index is an immutable collection of bindings, keyed by resource pattern and then by principal. A
// lookup takes time in proportion to the length of those names, not to the number of bindings. The
// zero value is empty.
type Index struct {
	literal, prefixed [User + 1]*trie[*patternRules] // by resource type, then name
}

// patternRules holds the rules of one resource pattern, which has at least one.
type patternRules struct {
	groups, others *byPrincipal // by whether the principal's type is GroupType
	groupCount     int          // of the names in groups
}

// holding returns the field with the rules for principals of a type.
func (p *patternRules) holding(principalType string) **byPrincipal {
	if principalType == GroupType {
		return &p.groups
	}
	return &p.others
}

// of returns the rules for a principal, and for those of other types that share its name and field.
func (p *patternRules) of(principal Principal) []*rule {
	if p == nil {
		return nil
	}
	return rulesOf(*p.holding(principal.Type), principal.Name)
}

// byPrincipal holds rules by the principal's name.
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
	_, found := slices.BinarySearchFunc(valueAt(*root, b.Name).of(principal), b, (*rule).Compare)
	return found
}

// update applies edit to a copy of the sorted rules among which b belongs.
func (x Index) update(b Binding, edit func(rules []*rule, at int, found bool) []*rule) Index {
	root := x.root(b)
	if root == nil {
		return x
	}
	principal, _ := ParsePrincipal(b.Principal)
	pattern := new(patternRules)
	if old := valueAt(*root, b.Name); old != nil {
		*pattern = *old
	}
	before := pattern.of(principal)
	at, found := slices.BinarySearchFunc(before, b, (*rule).Compare)
	rules := edit(slices.Clone(before), at, found)
	var value *[]*rule
	if len(rules) > 0 {
		value = &rules
	}
	principals := pattern.holding(principal.Type)
	*principals = withValue(*principals, principal.Name, value)
	if principal.Type == GroupType {
		pattern.groupCount += min(len(rules), 1) - min(len(before), 1)
	}
	if *pattern == (patternRules{}) {
		pattern = nil
	}
	*root = withValue(*root, b.Name, pattern)
	return x
}

// root returns the field of x that holds b, or nil if b's resource type is unknown.
func (x *Index) root(b Binding) **trie[*patternRules] {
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
	selections  Selections
	covered     bool // the resource has bindings, for any principal
	allow, deny *Binding
}

func (p *Policy) newSearch(s Subject, op Operation) search {
	s.Host = s.Host.Unmap().WithZone("")
	return search{Subject: s, operation: op, selections: p.Selections}
}

// visitPatterns visits the wildcard and the prefixes that match a name, least specific first.
func (s *search) visitPatterns(x *Index, t ResourceType, name string) {
	s.visit(valueAt(x.literal[t], Wildcard))
	eachPrefix(x.prefixed[t], name, s.visit)
}

// visit considers the rules of one resource pattern. Later matches replace earlier ones.
func (s *search) visit(pattern *patternRules) {
	if pattern == nil {
		return
	}
	s.covered = true
	s.visitPrincipal(pattern, UserNamed(Wildcard))
	if s.Groups != nil {
		s.visitGroups(pattern)
	}
	s.visitPrincipal(pattern, s.Principal)
}

func (s *search) visitPrincipal(pattern *patternRules, p Principal) {
	for _, r := range pattern.of(p) {
		if r.principal.Type == p.Type {
			s.consider(r)
		}
	}
}

// consider applies a rule whose principal and resource match.
func (s *search) consider(r *rule) {
	if r.Host != Wildcard && !r.hosts.Contains(s.Host) {
		return
	}
	named := r.Operation == s.operation || r.Operation == All
	if r.Permission == Allow && (named || r.Operation.Implies(s.operation)) {
		s.allow = &r.Binding
	} else if named {
		s.deny = &r.Binding
	}
}
