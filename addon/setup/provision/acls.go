package provision

// An ACL that a file lacks may be left from an earlier version of the file, or belong to another file, and the
// cluster does not say which. Keeping it would keep access that an edit takes away, and deleting it could cut off
// another team's application. So only the user can choose to delete it. Otherwise the plan refuses if the file names
// its principal and resource pattern, and warns if it names only the principal, as two files often do.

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

// surplusACLs plans a principal's ACLs that the file lacks, either on the cluster or on the other resources.
func (p *planner) surplusACLs(onCluster bool) func(context.Context, setup.ACL) error {
	planned := map[string]bool{}
	return func(ctx context.Context, a setup.ACL) error {
		principal := a.Bindings[0].Principal
		if planned[principal] {
			return nil
		}
		existing, err := p.aclsOf(ctx, principal)
		if err != nil {
			return err
		}
		planned[principal] = true
		var surplus []acl.Binding
		for _, bindings := range existing {
			surplus = slices.AppendSeq(surplus, maps.Keys(bindings))
		}
		surplus = slices.DeleteFunc(surplus, func(b acl.Binding) bool { return p.declaredACLs.has(b) || (b.Type == acl.Cluster) != onCluster })
		slices.SortFunc(surplus, acl.Binding.Compare)
		if !p.ReplaceACLs || len(surplus) == 0 {
			return p.reportSurplus(a.Place, principal, surplus)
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

// reportSurplus refuses or names the ACLs that stay although the file lacks them.
func (p *planner) reportSurplus(place setup.Place, principal string, surplus []acl.Binding) error {
	const remedy = "`sluice acl remove` deletes single ACLs, and `sluice apply --replace-acls` all of this user that the file lacks"
	var contradicted, elsewhere []acl.Binding
	for _, b := range surplus {
		switch {
		case p.declaredACLs[scopeOf(b)] == nil:
			elsewhere = append(elsewhere, b)
		case !p.declaredACLs.covers(b):
			contradicted = append(contradicted, b)
		}
	}
	if len(elsewhere) > 0 {
		p.note(place, "%s also has %s, which the file lacks; %s", principal, describeRights(elsewhere), remedy)
	}
	if len(contradicted) == 0 {
		return nil
	}
	return p.refuse(place, "%s keeps %s, which the file lacks; if another file or application needs that, add it to this file; otherwise %s",
		principal, describeRights(contradicted), remedy)
}
