// Package security implements `sluice acl`, `sluice user` and `sluice quota`, and the flags, parsing and
// advice that they share with kafka-acls and kafka-configs. It works with any Kafka cluster. A command
// opens its own client, and runs on one goroutine.
package security

import (
	"context"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"sluice/client/access"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/auth/acl"
)

// NewACLCommand returns `sluice acl`.
func NewACLCommand() *cobra.Command {
	return exit.Parent(&cobra.Command{
		Use:   "acl",
		Short: "Allow, deny, list and check access to topics, groups and the cluster",
		Long: `Allow, deny, list and check access to topics, groups and the cluster.

PRINCIPAL is a user name, User:NAME, * for all users, or Group:NAME for those whose OAuth token lists that group.
OPERATIONS is a comma-separated list of:
  read, write, create, delete, alter, describe, describe-configs, alter-configs, cluster-action,
  idempotent-write, create-tokens, describe-tokens, two-phase-commit, all
  produce   write on the named topics and transactional IDs
  consume   read on the named topics and groups`,
	}, newListACLsCommand(), newAllowCommand(), newDenyCommand(), newRemoveCommand(), newCheckCommand())
}

// options are the flags that all subcommands have.
type options struct {
	ResourceFlags
	connection connect.Flags
	format     output.Format
}

func (o *options) addTo(cmd *cobra.Command) *cobra.Command {
	o.Add(cmd.Flags())
	o.format.AddFlag(cmd)
	o.connection.Add(cmd)
	return cmd
}

func (o *options) connect(cmd *cobra.Command, run func(context.Context, *connect.Client) error) error {
	c, ctx, done, err := connect.ForCommand(cmd, &o.connection)
	if err != nil {
		return err
	}
	defer done()
	return run(ctx, c)
}

// entry is an ACL in JSON output.
type entry struct {
	Permission   string `json:"permission"`
	Principal    string `json:"principal"`
	Host         string `json:"host"`
	Operation    string `json:"operation"`
	ResourceType string `json:"resource_type"`
	Pattern      string `json:"pattern"`
	Name         string `json:"name"`
}

func entriesOf(bindings ...acl.Binding) []entry {
	entries := make([]entry, len(bindings))
	for i, b := range bindings {
		entries[i] = entry{b.Permission.String(), b.Principal, b.Host, b.Operation.String(), b.Type.String(), b.Pattern.String(), b.Name}
	}
	return entries
}

func newListACLsCommand() *cobra.Command {
	var o options
	return o.addTo(&cobra.Command{
		Use:   "list [PRINCIPAL]",
		Short: "List ACLs",
		Long:  "List all ACLs, or those that affect a principal or resources, including wildcards and prefixes.",
		Example: `  sluice acl list
  sluice acl list alice --topic orders`,
		Args: exit.Args(cobra.MaximumNArgs(1)),
		RunE: o.list,
	})
}

func (o *options) list(cmd *cobra.Command, args []string) error {
	var principals []string
	for _, arg := range args {
		p, err := parsePrincipal(arg)
		if err != nil {
			return err
		}
		principals = append(principals, p.String(), arg, acl.UserNamed(acl.Wildcard).String())
	}
	return o.connect(cmd, func(ctx context.Context, c *connect.Client) error {
		all, err := access.DescribeACLs(ctx, c, acl.Everything())
		if err != nil {
			return ACLFailure(c, err)
		}
		resources := o.Resources()
		entries := entriesOf(slices.DeleteFunc(all, func(b acl.Binding) bool {
			return principals != nil && !slices.Contains(principals, b.Principal) || resources != nil && !affects(b, resources)
		})...)
		return o.format.Print(cmd.OutOrStdout(), entries, func(w io.Writer) error {
			table := output.NewTable("RESOURCE", "NAME", "PATTERN", "PRINCIPAL", "HOST", "OPERATION", "PERMISSION")
			for _, e := range entries {
				table.Row(e.ResourceType, e.Name, e.Pattern, e.Principal, e.Host, e.Operation, e.Permission)
			}
			return table.Write(w)
		})
	})
}

func affects(b acl.Binding, resources []Resource) bool {
	return slices.ContainsFunc(resources, func(r Resource) bool { return r.Filter(acl.Match).Matches(b) })
}
