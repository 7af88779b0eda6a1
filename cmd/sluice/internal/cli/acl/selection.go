package acl

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/internal/acl"
)

// Resource is a resource named on the command line.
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

// ResourceFlags are the flags that name resources, spelled as in kafka-acls.
type ResourceFlags struct {
	names   [acl.User + 1][]string
	cluster bool
}

// Add defines the flags.
func (r *ResourceFlags) Add(flags *pflag.FlagSet) {
	flags.StringArrayVar(&r.names[acl.Topic], "topic", nil, "a topic `NAME`, or * for all; repeatable, like the other resources")
	flags.StringArrayVar(&r.names[acl.Group], "group", nil, "a group `ID`")
	flags.StringArrayVar(&r.names[acl.TransactionalID], "transactional-id", nil, "a transactional `ID`")
	flags.StringArrayVar(&r.names[acl.DelegationToken], "delegation-token", nil, "a delegation token's `ID`")
	flags.StringArrayVar(&r.names[acl.User], "user-principal", nil, "an owner of delegation tokens, `User:NAME`")
	flags.BoolVar(&r.cluster, "cluster", false, "the cluster")
}

// Resources returns the distinct resources that the flags name.
func (r *ResourceFlags) Resources() (resources []Resource) {
	for t, names := range r.names {
		for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
			resources = append(resources, Resource{acl.ResourceType(t), name})
		}
	}
	if r.cluster {
		resources = append(resources, Resource{acl.Cluster, acl.ClusterName})
	}
	return resources
}

// shorthands are the least operations with which a client can produce or consume.
var shorthands = map[string]map[acl.ResourceType]acl.Operation{
	"produce": {acl.Topic: acl.Write, acl.TransactionalID: acl.Write},
	"consume": {acl.Topic: acl.Read, acl.Group: acl.Read},
}

// parseActions pairs each operation of a comma-separated list with the resources that it applies
// to. An operation or a resource that is left without a partner is an error.
func parseActions(list string, resources []Resource) (actions []acl.Action, err error) {
	if len(resources) == 0 {
		return nil, exit.Usagef("name a resource, such as --topic NAME, --group ID or --cluster")
	}
	for word := range strings.SplitSeq(strings.ToLower(list), ",") {
		op, known := acl.ParseOperation(word)
		if !known && shorthands[word] == nil {
			return nil, exit.Usagef("unknown operation %q; `sluice acl --help` lists them", word)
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
			return nil, notApplicable(list, r.Type)
		}
	}
	return actions, nil
}

func notApplicable(operations string, t acl.ResourceType) error {
	return exit.Usagef("%s does not apply to a %s, whose operations are %v", operations, t, t.Operations())
}

// parsePrincipal treats a name without a type as a user.
func parsePrincipal(text string) (acl.Principal, error) {
	p, typed := acl.ParsePrincipal(text)
	if !typed {
		p = acl.UserNamed(text)
	}
	if p.Type == "" || p.Name == "" || p.Type != "User" && strings.EqualFold(p.Type, "User") {
		return p, exit.Usagef("principal %q: want NAME or User:NAME; the type is case-sensitive", text)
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
		return "", exit.Usagef("--host %q: want an IP address, a CIDR range or *", text)
	}
	return text, nil
}
