// Package acl implements the rules of Kafka's StandardAuthorizer: bindings, filters, an index of
// bindings, and the access decision. The broker and `sluice acl check` share it.
//
// The package does no I/O. Every value is immutable and safe for concurrent use.
package acl

import (
	"cmp"
	"fmt"
	"net/netip"
	"strings"
)

// Wildcard, as a literal resource name, a user name or a host, matches any.
const Wildcard = "*"

// ClusterName is the only name of the Cluster resource.
const ClusterName = "kafka-cluster"

// Principal is an identity, such as User:alice.
type Principal struct{ Type, Name string }

// UserNamed returns the principal of a user.
func UserNamed(name string) Principal { return Principal{"User", name} }

// ParsePrincipal splits TYPE:NAME at the first colon.
func ParsePrincipal(s string) (p Principal, ok bool) {
	p.Type, p.Name, ok = strings.Cut(s, ":")
	return p, ok
}

func (p Principal) String() string { return p.Type + ":" + p.Name }

// Subject is a principal connecting from an address, with the groups of its login.
type Subject struct {
	Principal Principal
	Host      netip.Addr // the zero value matches only bindings for any host
	Groups    *Groups
}

// Action is an operation on a named resource.
type Action struct {
	Operation Operation
	Type      ResourceType
	Name      string
}

// On returns the action of performing o on a resource.
func (o Operation) On(t ResourceType, name string) Action { return Action{o, t, name} }

// OnCluster returns the action of performing o on the cluster.
func (o Operation) OnCluster() Action { return Action{o, Cluster, ClusterName} }

func (a Action) String() string { return fmt.Sprintf("%s on %s %s", a.Operation, a.Type, a.Name) }

// Binding is one ACL: it allows or denies an operation on the resources that match a pattern.
type Binding struct {
	Type       ResourceType
	Pattern    PatternType
	Name       string
	Principal  string // TYPE:NAME
	Host       string // Wildcard, an address or a CIDR range
	Operation  Operation
	Permission Permission
}

func (b Binding) String() string {
	return fmt.Sprintf("%s %s from %s to %s on %s:%s:%s", b.Permission, b.Principal, b.Host, b.Operation, b.Type, b.Pattern, b.Name)
}

// Compare orders bindings by resource pattern, then by the remaining fields.
func (b Binding) Compare(o Binding) int {
	return cmp.Or(cmp.Compare(b.Type, o.Type), cmp.Compare(b.Name, o.Name), cmp.Compare(b.Pattern, o.Pattern),
		cmp.Compare(b.Principal, o.Principal), cmp.Compare(b.Host, o.Host),
		cmp.Compare(b.Operation, o.Operation), cmp.Compare(b.Permission, o.Permission))
}

// SameResource reports whether two bindings have the same resource pattern.
func (b Binding) SameResource(o Binding) bool {
	return b.Type == o.Type && b.Pattern == o.Pattern && b.Name == o.Name
}

// IsForGroup reports whether the binding's principal is a group of users.
func (b Binding) IsForGroup() bool { return strings.HasPrefix(b.Principal, GroupType+":") }

// DeniesGroup reports whether the binding is a DENY for a group of users.
func (b Binding) DeniesGroup() bool { return b.Permission == Deny && b.IsForGroup() }

// covers reports whether the binding's pattern matches a resource name.
func (b Binding) covers(name string) bool {
	if b.Pattern == Prefixed {
		return strings.HasPrefix(name, b.Name)
	}
	return b.Name == name || b.Name == Wildcard
}

// Filter selects bindings to describe or delete. A nil string and the Any values match everything.
type Filter struct {
	Type            ResourceType
	Pattern         PatternType
	Name            *string
	Principal, Host *string
	Operation       Operation
	Permission      Permission
}

// Everything returns the filter that selects all bindings.
func Everything() Filter {
	return Filter{Type: AnyResource, Pattern: AnyPattern, Operation: AnyOperation, Permission: AnyPermission}
}

// Filter returns the filter that selects only b.
func (b Binding) Filter() Filter {
	return Filter{b.Type, b.Pattern, &b.Name, &b.Principal, &b.Host, b.Operation, b.Permission}
}

// Matches reports whether f selects b. Only the pattern type Match interprets wildcards and
// prefixes; all other fields compare literally.
func (f Filter) Matches(b Binding) bool {
	switch {
	case f.Type != AnyResource && f.Type != b.Type,
		f.Operation != AnyOperation && f.Operation != b.Operation,
		f.Permission != AnyPermission && f.Permission != b.Permission,
		f.Principal != nil && *f.Principal != b.Principal,
		f.Host != nil && *f.Host != b.Host:
		return false
	case f.Pattern == Match:
		return f.Name == nil || b.covers(*f.Name)
	}
	return (f.Pattern == AnyPattern || f.Pattern == b.Pattern) && (f.Name == nil || *f.Name == b.Name)
}
