package provision

// An ACL that a declaration lacks may be left from an earlier version of it, or belong to another one, and the
// cluster does not say which. Keeping it would keep access that an edit takes away, and deleting it could cut off
// another team's application. So only the user can choose to delete it. Otherwise the plan refuses an ALLOW, and a
// DENY that takes away what the declaration allows. Any other DENY gets a warning.

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/addon/setup"
	"sluice/client/access"
	"sluice/internal/auth/acl"
)

// An aclScope is a principal and a resource pattern.
type aclScope struct {
	principal, name string
	resource        acl.ResourceType
	pattern         acl.PatternType
}

func scopeOf(b acl.Binding) aclScope { return aclScope{b.Principal, b.Name, b.Type, b.Pattern} }

type aclSet map[aclScope]map[acl.Binding]bool

func (s aclSet) with(bindings []acl.Binding) aclSet {
	for _, b := range bindings {
		if s[scopeOf(b)] == nil {
			s[scopeOf(b)] = map[acl.Binding]bool{}
		}
		s[scopeOf(b)][b] = true
	}
	return s
}

func (s aclSet) has(b acl.Binding) bool { return s[scopeOf(b)][b] }

// widerScopes returns the scopes whose pattern matches every name that the binding's does, its own included.
func widerScopes(b acl.Binding) []aclScope {
	scopes := []aclScope{scopeOf(b), {b.Principal, acl.Wildcard, b.Type, acl.Literal}}
	if b.Pattern == acl.Literal && b.Name == acl.Wildcard { // no prefix matches all names
		return scopes
	}
	for end := 1; end <= len(b.Name); end++ {
		scopes = append(scopes, aclScope{b.Principal, b.Name[:end], b.Type, acl.Prefixed})
	}
	return scopes
}

// covers reports whether an ACL changes no decision beside those of the set, as after an edit that widens an entry.
func (s aclSet) covers(b acl.Binding) bool {
	for _, scope := range widerScopes(b) {
		for wider := range s[scope] {
			includes := wider.Operation == acl.All || wider.Operation == b.Operation || b.Permission == acl.Allow && wider.Operation.Implies(b.Operation)
			overrides := wider.Permission == acl.Deny && wider.Operation == acl.All
			if (wider.Host == b.Host || wider.Host == acl.Wildcard) && (overrides || includes && wider.Permission == b.Permission) {
				return true
			}
		}
	}
	return false
}

// deniedBy returns those of some DENY ACLs that take away a right of the set, on all names of its pattern.
func (s aclSet) deniedBy(denials aclSet) aclSet {
	found := aclSet{}
	for _, bindings := range s {
		for b := range bindings {
			for _, scope := range widerScopes(b) {
				for denial := range denials[scope] {
					if b.Permission == acl.Allow && (denial.Operation == b.Operation || denial.Operation == acl.All || b.Operation == acl.All) {
						found.with([]acl.Binding{denial})
					}
				}
			}
		}
	}
	return found
}

func describeRights(bindings []acl.Binding) string {
	var rights []string
	for _, b := range bindings {
		name := b.Name
		if b.Pattern == acl.Prefixed {
			name = "prefix " + name
		}
		right := b.Permission.String() + " " + b.Operation.On(b.Type, name).String()
		if b.Host != acl.Wildcard {
			right += " from " + b.Host
		}
		rights = append(rights, right)
	}
	return strings.Join(rights, ", ")
}

// acl plans the ACLs of an entry that the cluster lacks.
func (p *planner) acl(ctx context.Context, a setup.ACL) error {
	principal := a.Principal
	existing, err := p.aclsOf(ctx, principal)
	if err != nil {
		return err
	}
	if missing := slices.DeleteFunc(slices.Clone(a.Bindings), existing.has); len(missing) > 0 {
		if err := access.CheckGroupDenials(ctx, p.Kafka, missing); err != nil {
			return err
		}
		p.add(a.Place, Step{Action: "create", Kind: "acl", Name: principal, Detail: describeRights(missing)}, func(ctx context.Context, c *connection) error {
			_, err := access.CreateACLs(ctx, c.kafka, missing)
			return err
		})
	}
	return nil
}

// A namedPrincipal is one whose rights the declaration states, with its first entry.
type namedPrincipal struct {
	setup.Place
	principal string
}

// principalsOf includes the users without any ACL, or the removal of a user's last entry would keep its access.
// A declaration without the section leaves all ACLs to others.
func principalsOf(f *setup.File) (named []namedPrincipal) {
	if f.ACLs == nil {
		return nil
	}
	seen := map[string]bool{}
	add := func(place setup.Place, principal string) {
		if !seen[principal] {
			named = append(named, namedPrincipal{place, principal})
		}
		seen[principal] = true
	}
	for _, a := range f.ACLs {
		add(a.Place, a.Principal)
	}
	for _, u := range f.Users {
		add(u.Place, acl.UserNamed(u.Name).String())
	}
	return named
}

// surplusACLs plans a principal's ACLs that the file lacks, either on the cluster or on the other resources.
func (p *planner) surplusACLs(onCluster bool) func(context.Context, namedPrincipal) error {
	return func(ctx context.Context, a namedPrincipal) error {
		principal := a.principal
		existing, err := p.aclsOf(ctx, principal)
		if err != nil {
			return ignore(err, kerr.SecurityDisabled) // without an authorizer, a user has no ACLs
		}
		var surplus []acl.Binding
		for _, bindings := range existing {
			surplus = slices.AppendSeq(surplus, maps.Keys(bindings))
		}
		surplus = slices.DeleteFunc(surplus, func(b acl.Binding) bool {
			return p.declaredACLs[principal].has(b) || (b.Type == acl.Cluster) != onCluster
		})
		slices.SortFunc(surplus, acl.Binding.Compare)
		if !p.ReplaceACLs || len(surplus) == 0 {
			return p.reportSurplus(a.Place, principal, surplus)
		}
		p.deleteACLs(a.Place, surplus)
		return nil
	}
}

// deleteACLs takes some ACLs of one principal.
func (p *planner) deleteACLs(place setup.Place, bindings []acl.Binding) {
	var filters []acl.Filter
	for _, b := range bindings {
		filters = append(filters, b.Filter())
	}
	p.add(place, Step{Action: "delete", Kind: "acl", Name: bindings[0].Principal, Detail: describeRights(bindings)}, func(ctx context.Context, c *connection) error {
		_, err := access.DeleteACLs(ctx, c.kafka, filters)
		return err
	})
}

const surplusRemedy = "`sluice acl remove` deletes single ACLs, and `sluice apply --replace-acls` those that the files lack, " +
	"which is safe only with the files of all teams"

// reportSurplus refuses or names the ACLs that stay although the file lacks them.
func (p *planner) reportSurplus(place setup.Place, principal string, surplus []acl.Binding) error {
	if len(surplus) == 0 {
		return nil
	}
	declared := p.declaredACLs[principal]
	denials := slices.DeleteFunc(slices.Clone(surplus), func(b acl.Binding) bool { return b.Permission != acl.Deny })
	blocking := declared.deniedBy(aclSet{}.with(denials))
	var contradicted, elsewhere []acl.Binding
	for _, b := range surplus {
		switch {
		case declared.covers(b):
		case b.Permission == acl.Allow || declared[scopeOf(b)] != nil || blocking.has(b):
			contradicted = append(contradicted, b)
		default:
			elsewhere = append(elsewhere, b)
		}
	}
	if len(elsewhere) > 0 {
		p.note(place, "%s also has %s, which the file lacks; %s", principal, describeRights(elsewhere), surplusRemedy)
	}
	if len(contradicted) == 0 {
		return nil
	}
	return p.refuse(place, "%s keeps %s, which the file lacks; if that is needed, declare it, or apply all files that name this user together; otherwise %s",
		principal, describeRights(contradicted), surplusRemedy)
}
