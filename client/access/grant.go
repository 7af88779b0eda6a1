package access

// The short form in which users write ACLs, on the command line and in a set-up file.

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"sluice/internal/auth/acl"
)

// Resource is a resource that a user has named.
type Resource struct {
	Type acl.ResourceType
	Name string
}

// Filter returns a filter for all ACLs of the resource that have a pattern type.
func (r Resource) Filter(pattern acl.PatternType) acl.Filter {
	filter := acl.Everything()
	filter.Type = r.Type
	filter.Name = &r.Name
	filter.Pattern = pattern
	return filter
}

// A Grant allows or denies each operation on those of the resources that it applies to.
type Grant struct {
	Principal      string   // as for ParsePrincipal
	Operations     []string // as for Actions
	Resources      []Resource
	Hosts          []string
	Prefixed, Deny bool
}

// Bindings returns the grant's ACLs, sorted.
func (g Grant) Bindings() (bindings []acl.Binding, err error) {
	p, err := ParsePrincipal(g.Principal)
	if err != nil {
		return nil, err
	}
	actions, err := Actions(g.Operations, g.Resources)
	if err != nil {
		return nil, err
	}
	for _, a := range actions {
		b := acl.Binding{Type: a.Type, Pattern: acl.Literal, Name: a.Name, Principal: p.String(), Operation: a.Operation, Permission: acl.Allow}
		if g.Prefixed && a.Type != acl.Cluster {
			b.Pattern = acl.Prefixed
		}
		if g.Deny {
			b.Permission = acl.Deny
		}
		for _, host := range g.Hosts {
			b.Host, err = parseHost(host)
			if err != nil {
				return nil, err
			}
			bindings = append(bindings, b)
		}
	}
	slices.SortFunc(bindings, acl.Binding.Compare)
	return slices.Compact(bindings), nil
}

// shorthands are the least operations with which a client can produce or consume.
var shorthands = map[string]map[acl.ResourceType]acl.Operation{
	"produce": {acl.Topic: acl.Write, acl.TransactionalID: acl.Write},
	"consume": {acl.Topic: acl.Read, acl.Group: acl.Read},
}

// Actions pairs each operation or shorthand with the resources that it applies to. There must be a
// resource. An operation or a resource that is left without a partner is an error.
func Actions(operations []string, resources []Resource) (actions []acl.Action, err error) {
	for _, word := range operations {
		word = strings.ToLower(word)
		op, known := acl.ParseOperation(word)
		if !known && shorthands[word] == nil {
			return nil, fmt.Errorf("unknown operation %q; `sluice acl --help` lists them", word)
		}
		before := len(actions)
		for _, r := range resources {
			if !known {
				op = shorthands[word][r.Type]
			}
			if op == acl.All || slices.Contains(r.Type.Operations(), op) {
				actions = append(actions, op.On(r.Type, r.Name))
			}
		}
		if len(actions) == before {
			return nil, notApplicable(word, resources[0].Type)
		}
	}
	for _, r := range resources {
		if !slices.ContainsFunc(actions, func(a acl.Action) bool { return a.Type == r.Type }) {
			return nil, notApplicable(strings.Join(operations, ","), r.Type)
		}
	}
	return actions, nil
}

func notApplicable(operations string, t acl.ResourceType) error {
	return fmt.Errorf("%s does not apply to a %s, whose operations are %v", operations, t, t.Operations())
}

// ParsePrincipal treats a name without a type as a user. Names such as svc:shop have colons too, and an ACL for the
// type svc would match no principal. So the only types are User and Group.
func ParsePrincipal(text string) (acl.Principal, error) {
	p, typed := acl.ParsePrincipal(text)
	if !typed || !strings.EqualFold(p.Type, acl.GroupType) && !strings.EqualFold(p.Type, "User") {
		p = acl.UserNamed(text)
	}
	if p.Name == "" || strings.HasPrefix(text, ":") || p.Type != "User" && p.Type != acl.GroupType {
		return p, fmt.Errorf("principal %q: want NAME, User:NAME or Group:NAME; the type is case-sensitive", text)
	}
	return p, nil
}

// parseHost returns the spelling that brokers match. They would accept a host name or "::1", and
// never match it.
func parseHost(text string) (string, error) {
	if address, err := netip.ParseAddr(text); err == nil {
		return acl.FormatHost(address), nil
	}
	if _, err := acl.ParseCIDR(text); err != nil && text != acl.Wildcard {
		return "", fmt.Errorf("host %q: want an IP address, a CIDR range or *", text)
	}
	return text, nil
}
