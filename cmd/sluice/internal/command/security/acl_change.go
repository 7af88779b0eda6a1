package security

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"sluice/client/access"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/auth/acl"
)

// change holds the flags of allow, deny and remove.
type change struct {
	options
	hosts                       []string
	prefixed, deny, all, dryRun bool
}

func (ch *change) addTo(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().BoolVar(&ch.prefixed, "prefixed", false, "treat the resource names as prefixes")
	cmd.Flags().StringArrayVar(&ch.hosts, "host", []string{acl.Wildcard}, "the client's IP `ADDRESS` or CIDR range; repeatable")
	cmd.Flags().BoolVar(&ch.dryRun, "dry-run", false, "only print the ACLs")
	return ch.options.addTo(cmd)
}

func newAllowCommand() *cobra.Command {
	var ch change
	return ch.addTo(&cobra.Command{
		Use:   "allow PRINCIPAL OPERATIONS",
		Short: "Allow operations on resources",
		Example: `  sluice acl allow alice produce --topic orders
  sluice acl allow bob consume --topic billing. --group billing. --prefixed
  sluice acl allow ops describe,alter --cluster --host 10.0.0.0/8`,
		Args: exit.Args(cobra.ExactArgs(2)),
		RunE: ch.add,
	})
}

func newDenyCommand() *cobra.Command {
	ch := change{deny: true}
	return ch.addTo(&cobra.Command{
		Use:   "deny PRINCIPAL OPERATIONS",
		Short: "Deny operations on resources, overriding any ACL that allows them",
		Example: `  sluice acl deny bob all --topic billing.cards
  sluice acl deny Group:contractors all --topic payroll`,
		Args: exit.Args(cobra.ExactArgs(2)),
		RunE: ch.add,
	})
}

func newRemoveCommand() *cobra.Command {
	var ch change
	cmd := &cobra.Command{
		Use:   "remove PRINCIPAL [OPERATIONS]",
		Short: "Remove ACLs",
		Long:  `Remove exactly the ACLs that "allow" adds for the same arguments. Exits with 4 if none exists.`,
		Example: `  sluice acl remove alice produce --topic orders
  sluice acl remove bob all --topic billing.cards --deny
  sluice acl remove bob --all --dry-run`,
		Args: exit.Args(cobra.RangeArgs(1, 2)),
		RunE: ch.remove,
	}
	cmd.Flags().BoolVar(&ch.deny, "deny", false, `remove what "deny" adds`)
	cmd.Flags().BoolVar(&ch.all, "all", false, "remove every ACL of the principal")
	return ch.addTo(cmd)
}

// bindings returns the ACLs that the command line spells out.
func (ch *change) bindings(principal, operations string) ([]acl.Binding, error) {
	grant := access.Grant{
		Principal: principal, Operations: strings.Split(operations, ","), Resources: ch.Resources(),
		Hosts: ch.hosts, Prefixed: ch.prefixed, Deny: ch.deny,
	}
	if len(grant.Resources) == 0 {
		return nil, errNoResource
	}
	bindings, err := grant.Bindings()
	return bindings, usage(err)
}

func (ch *change) add(cmd *cobra.Command, args []string) error {
	bindings, err := ch.bindings(args[0], args[1])
	if err != nil {
		return err
	}
	for _, b := range bindings {
		if _, err := access.Effective(b); err != nil { // a grant has the right spelling already
			return exit.Usagef("%w\n`sluice kafka-acls` takes a name as it is", err)
		}
	}
	if ch.dryRun {
		return ch.report(cmd, "would add", bindings)
	}
	return ch.connect(cmd, func(ctx context.Context, c *connect.Client) error {
		if err := access.CheckGroupDenials(ctx, c.Client, bindings); err != nil {
			return err
		}
		created, err := access.CreateACLs(ctx, c, bindings)
		return errors.Join(ACLFailure(c, err), ch.report(cmd, "added", created))
	})
}

// filters returns the filters for the ACLs to remove.
func (ch *change) filters(cmd *cobra.Command, args []string) (filters []acl.Filter, err error) {
	narrowed := len(args) > 1 || ch.Resources() != nil || ch.prefixed || ch.deny || cmd.Flags().Changed("host")
	if ch.all && narrowed || !ch.all && len(args) == 1 {
		return nil, exit.Usagef("give either OPERATIONS and resources, or only --all")
	}
	if ch.all {
		p, err := parsePrincipal(args[0])
		filter := acl.Everything()
		filter.Principal = new(p.String())
		return []acl.Filter{filter}, err
	}
	bindings, err := ch.bindings(args[0], args[1])
	for _, b := range bindings {
		filters = append(filters, b.Filter())
	}
	return filters, err
}

func (ch *change) remove(cmd *cobra.Command, args []string) error {
	filters, err := ch.filters(cmd, args)
	if err != nil {
		return err
	}
	// Other tools take the svc of svc:shop for a type. Such an ACL must go by the name that the list shows.
	if _, typed := acl.ParsePrincipal(args[0]); typed && *filters[0].Principal != args[0] {
		for _, f := range filters {
			f.Principal = &args[0]
			filters = append(filters, f)
		}
	}
	verb, run := "removed", access.DeleteACLs
	if ch.dryRun {
		verb, run = "would remove", access.MatchingACLs
	}
	return ch.connect(cmd, func(ctx context.Context, c *connect.Client) error {
		removed, err := run(ctx, c, filters)
		err = ACLFailure(c, err)
		if err == nil && len(removed) == 0 {
			err = exit.With(exit.NotFound, errors.New("no such ACL; `sluice acl list` shows the existing ones"))
		}
		return errors.Join(err, ch.report(cmd, verb, removed))
	})
}

func (ch *change) report(cmd *cobra.Command, verb string, bindings []acl.Binding) error {
	slices.SortFunc(bindings, acl.Binding.Compare)
	return ch.format.Print(cmd.OutOrStdout(), entriesOf(bindings...), func(w io.Writer) error {
		for _, b := range bindings {
			fmt.Fprintln(w, verb, output.Clean(b.String()))
		}
		return nil
	})
}
