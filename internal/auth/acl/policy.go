package acl

import (
	"fmt"
	"slices"
	"strings"
)

// Policy holds the authorizer's settings.
type Policy struct {
	SuperUsers   []Principal // super.users
	AllowIfNoACL bool        // allow.everyone.if.no.acl.found

	Selections Selections `json:"-"` // makes decisions about groups faster; may be nil
}

// ParseSuperUsers parses super.users. Semicolons separate the principals, because distinguished
// names contain commas.
func ParseSuperUsers(list string) ([]Principal, error) {
	var users []Principal
	for entry := range strings.SplitSeq(list, ";") {
		if entry = strings.TrimSpace(entry); entry == "" {
			continue
		}
		p, ok := ParsePrincipal(entry)
		if !ok {
			return nil, fmt.Errorf("%q is not a principal: write User:%s", entry, entry)
		}
		users = append(users, p)
	}
	return users, nil
}

// Reason is the kind of rule behind a Decision.
type Reason string

// The reasons.
const (
	NoAuthorizer Reason = "no authorizer is configured"
	NotLoaded    Reason = "the ACLs are not loaded yet and the principal is not in super.users"
	SuperUser    Reason = "the principal is in super.users"
	MatchingACL  Reason = "an ACL matches"
	NoMatch      Reason = "no ACL allows it"
	Unprotected  Reason = "the resource has no ACLs and allow.everyone.if.no.acl.found is true"
)

// Decision is the outcome of an access check. The zero value denies.
type Decision struct {
	Allowed bool
	Reason  Reason
	ACL     *Binding // the most specific deciding ACL, if Reason is MatchingACL; must not be modified
}

// Rule describes the deciding rule.
func (d Decision) Rule() string {
	if d.ACL != nil {
		return d.ACL.String()
	}
	return string(d.Reason)
}

// IsSuperUser reports whether ACLs do not apply to a principal.
func (p *Policy) IsSuperUser(principal Principal) bool {
	return slices.Contains(p.SuperUsers, principal)
}

// Decide checks an action. A DENY overrides any ALLOW, however specific.
func (p *Policy) Decide(x *Index, subject Subject, a Action) Decision {
	if p.IsSuperUser(subject.Principal) {
		return Decision{Allowed: true, Reason: SuperUser}
	}
	if !a.Type.Known() {
		return Decision{Reason: NoMatch}
	}
	s := p.newSearch(subject, a.Operation)
	s.visitPatterns(x, a.Type, a.Name)
	s.visit(valueAt(x.literal[a.Type], a.Name))
	switch {
	case s.deny != nil:
		return Decision{Reason: MatchingACL, ACL: s.deny}
	case s.allow != nil:
		return Decision{Allowed: true, Reason: MatchingACL, ACL: s.allow}
	case !s.covered && p.AllowIfNoACL:
		return Decision{Allowed: true, Reason: Unprotected}
	}
	return Decision{Reason: NoMatch}
}

// probeTopic is the name that Kafka checks to detect super users and permissive defaults.
const probeTopic = "hardcode"

// MayWriteSomeTopic reports whether a subject has WRITE on at least one possible topic, which
// entitles it to a producer ID (KIP-679). It may visit every topic pattern.
func (p *Policy) MayWriteSomeTopic(x *Index, subject Subject) bool {
	grants := func(pattern *patternRules) bool {
		s := p.newSearch(subject, Write)
		if s.visit(pattern); s.allow == nil {
			return false
		}
		s.visitPatterns(x, Topic, s.allow.Name)
		return s.deny == nil
	}
	return p.Decide(x, subject, Write.On(Topic, probeTopic)).Allowed || anyValue(x.prefixed[Topic], grants) || anyValue(x.literal[Topic], grants)
}
