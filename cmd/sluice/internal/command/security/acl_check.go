package security

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/client/access"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/auth/acl"
)

// verdict is the result of `sluice acl check`.
type verdict struct {
	Principal string     `json:"principal"`
	Allowed   bool       `json:"allowed"`
	Checks    []decision `json:"checks"`
	Notes     []string   `json:"notes,omitempty"` // assumptions that could change the result
}

type decision struct {
	Operation    string `json:"operation"`
	ResourceType string `json:"resource_type"`
	Name         string `json:"name"`
	Allowed      bool   `json:"allowed"`
	Rule         string `json:"rule"`
	ACL          *entry `json:"acl,omitempty"`
}

type check struct {
	options
	host     string
	memberOf []string
}

func newCheckCommand() *cobra.Command {
	var ch check
	cmd := &cobra.Command{
		Use:   "check PRINCIPAL OPERATIONS",
		Short: "Show whether a principal may do something, and which rule decides",
		Long: `Show whether a principal may do something, and which rule decides. Exits with 1 if anything is denied.

It reads the ACLs and one broker's authorizer settings, which needs DESCRIBE and DESCRIBE_CONFIGS on the cluster.`,
		Example: `  sluice acl check alice write --topic orders
  sluice acl check bob consume --topic orders --group billing --host 10.1.2.3
  sluice acl check carol read --topic payroll --member-of finance --member-of contractors`,
		Args: exit.Args(cobra.ExactArgs(2)),
		RunE: ch.run,
	}
	cmd.Flags().StringVar(&ch.host, "host", "", "the IP `ADDRESS` that the principal connects from")
	cmd.Flags().StringArrayVar(&ch.memberOf, "member-of", nil, "a `GROUP` that the user's OAuth token lists; repeatable")
	return ch.addTo(cmd)
}

func (ch *check) run(cmd *cobra.Command, args []string) error {
	var subject acl.Subject
	actions, err := parseActions(args[1], ch.Resources())
	if err != nil {
		return err
	}
	subject.Principal, err = parsePrincipal(args[0])
	if err != nil {
		return err
	}
	if subject.Principal.Type == acl.GroupType { // stands for a member, whom Group:* matches too
		ch.memberOf = append(ch.memberOf, subject.Principal.Name)
	}
	for i, name := range ch.memberOf {
		ch.memberOf[i] = strings.TrimPrefix(name, acl.GroupType+":")
	}
	subject.Groups, err = acl.NewGroups(ch.memberOf...)
	if err != nil {
		return exit.Usagef("--member-of: %w", err)
	}
	subject.Host, err = netip.ParseAddr(ch.host)
	if err != nil && ch.host != "" {
		return exit.Usagef("--host %q: want an IP address", ch.host)
	}
	return ch.connect(cmd, func(ctx context.Context, c *connect.Client) error {
		v := &verdict{Principal: subject.Principal.String(), Allowed: true}
		decide, err := ch.decider(ctx, c, subject, v)
		if err != nil {
			return err
		}
		for _, a := range actions {
			for _, op := range a.Type.Operations() {
				if one := op.On(a.Type, a.Name); a == one || a.Operation == acl.All {
					v.add(one, decide(one))
				}
			}
		}
		if err := ch.format.Print(cmd.OutOrStdout(), v, v.write); err != nil || v.Allowed {
			return err
		}
		return exit.Silently(exit.Failed)
	})
}

// decider returns the cluster's decision function for a subject, and notes its assumptions in v.
func (ch *check) decider(ctx context.Context, c *connect.Client, s acl.Subject, v *verdict) (func(acl.Action) acl.Decision, error) {
	var filters []acl.Filter
	for _, r := range ch.Resources() {
		filters = append(filters, r.Filter(acl.Match))
	}
	bindings, err := access.MatchingACLs(ctx, c, filters)
	if errors.Is(err, kerr.SecurityDisabled) {
		return func(acl.Action) acl.Decision { return acl.Decision{Allowed: true, Reason: acl.NoAuthorizer} }, nil
	}
	if err != nil {
		return nil, ACLFailure(c, err)
	}
	if !s.Host.IsValid() && slices.ContainsFunc(bindings, func(b acl.Binding) bool { return b.Host != acl.Wildcard }) {
		v.Notes = append(v.Notes, "some ACLs apply only to certain hosts; pass --host to include them")
	}
	if s.Groups == nil && slices.ContainsFunc(bindings, acl.Binding.IsForGroup) {
		v.Notes = append(v.Notes, "some ACLs apply to groups of users; pass --member-of to include them")
	}
	policy, err := readPolicy(ctx, c)
	if err != nil {
		v.Notes = append(v.Notes, "assuming no super users and allow.everyone.if.no.acl.found=false: "+err.Error())
	}
	var index acl.Index
	for _, b := range bindings {
		index = index.With(b)
	}
	return func(a acl.Action) acl.Decision { return policy.Decide(&index, s, a) }, nil
}

// readPolicy reads the authorizer's settings from a broker. Apache Kafka withholds their values.
func readPolicy(ctx context.Context, c *connect.Client) (policy acl.Policy, err error) {
	cluster, err := c.Admin.BrokerMetadata(ctx)
	if err != nil {
		return policy, err
	}
	resources, err := c.Admin.DescribeBrokerConfigs(ctx, cluster.Controller)
	if err != nil {
		return policy, err
	}
	for _, r := range resources {
		err = r.Err
		for _, config := range r.Configs {
			switch {
			case config.Key != "super.users" && config.Key != "allow.everyone.if.no.acl.found":
			case config.Value == nil:
				return acl.Policy{}, fmt.Errorf("the broker hides the value of %s", config.Key)
			case config.Key == "super.users":
				policy.SuperUsers, err = acl.ParseSuperUsers(*config.Value)
			default:
				policy.AllowIfNoACL = strings.EqualFold(*config.Value, "true")
			}
		}
	}
	return policy, err
}

func (v *verdict) add(a acl.Action, d acl.Decision) {
	result := decision{Operation: a.Operation.String(), ResourceType: a.Type.String(), Name: a.Name, Allowed: d.Allowed, Rule: d.Rule()}
	if d.ACL != nil {
		result.ACL = &entriesOf(*d.ACL)[0]
	}
	v.Checks = append(v.Checks, result)
	v.Allowed = v.Allowed && d.Allowed
}

func (v *verdict) write(w io.Writer) error {
	table := output.NewTable("RESULT", "OPERATION", "RESOURCE", "RULE")
	for _, d := range v.Checks {
		result := "denied"
		if d.Allowed {
			result = "allowed"
		}
		table.Row(result, d.Operation, d.ResourceType+":"+d.Name, d.Rule)
	}
	err := table.Write(w)
	for _, note := range v.Notes {
		fmt.Fprintln(w, "note:", output.Clean(note))
	}
	return err
}
