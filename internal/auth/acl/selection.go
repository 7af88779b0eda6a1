package acl

// A pattern may name thousands of groups, a user may have hundreds, and a request may need the pattern for
// each of its topics. So the rules of a large pattern that concern some groups are selected once.

import (
	"crypto/sha256"
	"strings"
)

// fewGroups is how many groups a pattern may name and still be searched for every decision.
const fewGroups = 8

// A Selection has the rules of one pattern for some groups and for Group:*, with only one of those that
// differ in nothing but the group.
type Selection []*rule

// A SelectionKey determines a Selection for good: a changed ACL makes a new pattern.
type SelectionKey struct {
	pattern *patternRules
	groups  [sha256.Size]byte
}

// Selections is a cache, which may drop any entry. It must be safe for concurrent use.
type Selections interface {
	Get(SelectionKey) (_ Selection, found bool)
	Put(SelectionKey, Selection)
}

// visitGroups considers the rules that a pattern has for the subject's groups, of which it has some.
func (s *search) visitGroups(p *patternRules) {
	if p.groupCount > fewGroups {
		for _, r := range s.selection(p) {
			s.consider(r)
		}
		return
	}
	anyValue(p.groups, func(rules *[]*rule) bool {
		for _, r := range *rules {
			if s.Groups.reachedBy(r) {
				s.consider(r)
			}
		}
		return false
	})
}

func (s *search) selection(p *patternRules) Selection {
	if s.selections == nil {
		return selectRules(p, s.Groups)
	}
	key := SelectionKey{p, s.Groups.digest}
	rules, found := s.selections.Get(key)
	if !found {
		rules = selectRules(p, s.Groups)
		s.selections.Put(key, rules)
	}
	return rules
}

func selectRules(p *patternRules, g *Groups) (rules Selection) {
	seen := map[Binding]bool{}
	add := func(name string) {
		for _, r := range rulesOf(p.groups, name) {
			if effect := (Binding{Host: r.Host, Operation: r.Operation, Permission: r.Permission}); !seen[effect] && g.reachedBy(r) {
				seen[effect] = true
				rules = append(rules, r)
			}
		}
	}
	add(Wildcard)
	for name := range strings.SplitSeq(g.joined, separator) {
		add(name)
	}
	for _, name := range g.related {
		add(name)
	}
	return rules
}
