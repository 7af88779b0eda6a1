package provision

// A file states all rights of a principal on each resource pattern that it names for that principal. Another ACL
// there may be left from an earlier version of the file, or belong to another file, and the cluster does not say
// which. Keeping it would keep access that an edit takes away, and deleting it could cut off another team's
// application. So the plan refuses, unless the user chooses.

import (
	"context"
	"maps"
	"slices"
	"strings"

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

// covers reports whether an ACL changes no decision beside those of the set, as after an edit that widens an entry.
func (s aclSet) covers(b acl.Binding) bool {
	for _, host := range []string{b.Host, acl.Wildcard} {
		wider := b
		wider.Host = host
		for _, wider.Operation = range append(slices.Clip(b.Type.Operations()), acl.All) {
			includes := wider.Operation == acl.All || wider.Operation == b.Operation || b.Permission == acl.Allow && wider.Operation.Implies(b.Operation)
			if includes && s.has(wider) {
				return true
			}
		}
		wider.Operation, wider.Permission = acl.All, acl.Deny
		if s.has(wider) {
			return true
		}
	}
	return false
}

func describeRights(bindings []acl.Binding) string {
	var rights []string
	for _, b := range bindings {
		right := b.Permission.String() + " " + b.Operation.On(b.Type, b.Name).String()
		if b.Host != acl.Wildcard {
			right += " from " + b.Host
		}
		rights = append(rights, right)
	}
	return strings.Join(rights, ", ")
}

// acl plans the ACLs of an entry that the cluster lacks.
func (p *planner) acl(ctx context.Context, a setup.ACL) error {
	principal := a.Bindings[0].Principal
	existing, err := p.aclsOf(ctx, principal)
	if err != nil {
		return err
	}
	if missing := slices.DeleteFunc(slices.Clone(a.Bindings), existing.has); len(missing) > 0 {
		p.add(a.Place, Step{Action: "create", Kind: "acl", Name: principal, Detail: describeRights(missing)}, func(ctx context.Context, c *connection) error {
			_, err := access.CreateACLs(ctx, c.kafka, missing)
			return err
		})
	}
	return nil
}

// surplusACLs plans the ACLs that the file lacks, either on the cluster or on the other resources of an entry.
func (p *planner) surplusACLs(onCluster bool) func(context.Context, setup.ACL) error {
	planned := map[aclScope]bool{}
	return func(ctx context.Context, a setup.ACL) error {
		bindings := slices.DeleteFunc(slices.Clone(a.Bindings), func(b acl.Binding) bool { return (b.Type == acl.Cluster) != onCluster })
		if len(bindings) == 0 {
			return nil
		}
		principal := bindings[0].Principal
		existing, err := p.aclsOf(ctx, principal)
		if err != nil {
			return err
		}
		var surplus []acl.Binding
		for _, b := range bindings {
			if scope := scopeOf(b); !planned[scope] {
				planned[scope] = true
				surplus = append(surplus, slices.SortedFunc(maps.Keys(existing[scope]), acl.Binding.Compare)...)
			}
		}
		surplus = slices.DeleteFunc(surplus, func(b acl.Binding) bool { return p.declaredACLs.has(b) || !p.ReplaceACLs && p.declaredACLs.covers(b) })
		switch {
		case len(surplus) == 0:
			return nil
		case !p.ReplaceACLs:
			return p.refuse(a.Place, "%s keeps %s, which the file lacks; `sluice apply --replace-acls` deletes that, "+
				"but if another file or application needs it, add it to this file", principal, describeRights(surplus))
		}
		var filters []acl.Filter
		for _, b := range surplus {
			filters = append(filters, b.Filter())
		}
		p.add(a.Place, Step{Action: "delete", Kind: "acl", Name: principal, Detail: describeRights(surplus)}, func(ctx context.Context, c *connection) error {
			_, err := access.DeleteACLs(ctx, c.kafka, filters)
			return err
		})
		return nil
	}
}
