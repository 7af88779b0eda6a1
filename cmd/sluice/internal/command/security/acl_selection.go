package security

import (
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"sluice/client/access"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/internal/auth/acl"
)

// Resource is a resource that the command line names.
type Resource = access.Resource

// ResourceFlags are the flags that name resources, spelled as in kafka-acls.
type ResourceFlags struct {
	names   [acl.User + 1][]string
	cluster bool
}

// Add defines the flags.
func (r *ResourceFlags) Add(flags *pflag.FlagSet) {
	flags.StringArrayVarP(&r.names[acl.Topic], "topic", "t", nil, "a topic `NAME`, or * for all; repeatable, like the other resources")
	flags.StringArrayVarP(&r.names[acl.Group], "group", "g", nil, "a group `ID`")
	flags.StringArrayVar(&r.names[acl.TransactionalID], "transactional-id", nil, "a transactional `ID`")
	flags.StringArrayVar(&r.names[acl.DelegationToken], "delegation-token", nil, "a delegation token's `ID`")
	flags.StringArrayVar(&r.names[acl.User], "user-principal", nil, "an owner of delegation tokens, `User:NAME`")
	flags.BoolVar(&r.cluster, "cluster", false, "the cluster")
}

// Resources returns the distinct resources that the flags name.
func (r *ResourceFlags) Resources() (resources []Resource) {
	for t, names := range r.names {
		for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
			resources = append(resources, Resource{Type: acl.ResourceType(t), Name: name})
		}
	}
	if r.cluster {
		resources = append(resources, Resource{Type: acl.Cluster, Name: acl.ClusterName})
	}
	return resources
}

var errNoResource = exit.Usagef("name a resource, such as --topic NAME, --group ID or --cluster")

// usage makes an error of package access, which may be nil, a usage error.
func usage(err error) error {
	if err == nil {
		return nil
	}
	return exit.Usagef("%w", err)
}

// parseActions pairs each operation of a comma-separated list with the resources that it applies to.
func parseActions(list string, resources []Resource) ([]acl.Action, error) {
	if len(resources) == 0 {
		return nil, errNoResource
	}
	actions, err := access.Actions(strings.Split(list, ","), resources)
	return actions, usage(err)
}

func parsePrincipal(text string) (acl.Principal, error) {
	p, err := access.ParsePrincipal(text)
	return p, usage(err)
}
