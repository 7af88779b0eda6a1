package kafkatool

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sluice/client/access"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/cmd/sluice/internal/command/security"
	"sluice/internal/auth/acl"
)

type aclsTool struct {
	*invocation
	security.ResourceFlags
	pattern            string
	operations, listed []string
	principals, hosts  [acl.Allow + 1][]string // by permission

	producer, consumer, idempotent, force bool
}

func aclsCommand(ctx context.Context, in *invocation) error {
	t, f := &aclsTool{invocation: in}, in.flags
	t.Add(f)
	f.StringVar(&t.pattern, "resource-pattern-type", "literal", "literal or prefixed; with --list and --remove also any or match")
	f.StringArrayVar(&t.operations, "operation", []string{"All"}, "an `OPERATION`, such as Read or DescribeConfigs")
	f.StringArrayVar(&t.principals[acl.Allow], "allow-principal", nil, "a principal to allow, `User:NAME`")
	f.StringArrayVar(&t.principals[acl.Deny], "deny-principal", nil, "a principal to deny, `User:NAME`")
	f.StringArrayVar(&t.hosts[acl.Allow], "allow-host", []string{acl.Wildcard}, "an `ADDRESS` or CIDR range of the allowed principals")
	f.StringArrayVar(&t.hosts[acl.Deny], "deny-host", []string{acl.Wildcard}, "an `ADDRESS` or CIDR range of the denied principals")
	f.StringArrayVar(&t.listed, "principal", nil, "list the ACLs of `User:NAME`")
	f.BoolVar(&t.producer, "producer", false, "Write, Describe and Create on the topics; Write and Describe on the transactional IDs")
	f.BoolVar(&t.consumer, "consumer", false, "Read and Describe on the topics; Read on the groups")
	f.BoolVar(&t.idempotent, "idempotent", false, "with --producer, IdempotentWrite on the cluster")
	f.BoolVar(&t.force, "force", false, "remove without asking")
	in.refuse("bootstrap-controller", useBroker)
	in.args = withoutClusterName(in.args)
	changing := []string{"allow-principal", "deny-principal", "allow-host", "deny-host", "producer", "consumer", "idempotent"}
	return in.runAction(ctx, in.connectionFlags("", ""), map[string]action{
		"add":    {t.add, changing},
		"remove": {t.remove, changing},
		"list":   {t.list, []string{"principal"}},
	})
}

// withoutClusterName accepts the common `--cluster kafka-cluster`. Kafka's tool ignores the name.
func withoutClusterName(args []string) []string {
	if i := slices.Index(args, "--cluster") + 1; i > 0 && i < len(args) && !strings.HasPrefix(args[i], "-") {
		return slices.Concat(args[:i], args[i+1:])
	}
	return args
}

func (t *aclsTool) add(ctx context.Context, c *connect.Client) error {
	targets, err := t.targets()
	if err != nil {
		return err
	}
	for _, target := range targets {
		if p := target.filter.Pattern; p != acl.Literal && p != acl.Prefixed || len(target.bindings) == 0 {
			return errors.New("--add needs --allow-principal or --deny-principal, and a literal or prefixed pattern")
		}
		existing, err := access.DescribeACLs(ctx, c, target.filter)
		if err != nil {
			return security.ACLFailure(c, err)
		}
		var missing []acl.Binding
		for _, b := range target.bindings {
			if slices.Contains(existing, b) {
				t.printf("Acl (pattern=%s, entry=%s) already exists.\n", patternText(target.filter), entryText(b))
			} else {
				missing = append(missing, b)
			}
		}
		if missing != nil {
			t.printf("Adding ACLs for resource `%s`: \n %s\n", patternText(target.filter), entryLines(missing))
		}
		if _, err := access.CreateACLs(ctx, c, missing); err != nil {
			return security.ACLFailure(c, err)
		}
	}
	return nil
}

func (t *aclsTool) remove(ctx context.Context, c *connect.Client) error {
	targets, err := t.targets()
	if err != nil {
		return err
	}
	var filters []acl.Filter
	input := bufio.NewScanner(t.In)
	for _, target := range targets {
		if !t.force {
			t.printf("%s\n", target.question())
			if !input.Scan() {
				return errors.New("no confirmation on standard input; --force removes without asking")
			}
			if !strings.EqualFold(input.Text(), "y") {
				continue
			}
		}
		if len(target.bindings) == 0 {
			filters = append(filters, target.filter)
		}
		for _, b := range target.bindings {
			filters = append(filters, b.Filter())
		}
	}
	_, err = access.DeleteACLs(ctx, c, filters)
	return security.ACLFailure(c, err)
}

func (t aclTarget) question() string {
	if len(t.bindings) == 0 {
		return fmt.Sprintf("Are you sure you want to delete all ACLs for resource filter `%s`? (y/n)", patternText(t.filter))
	}
	return fmt.Sprintf("Are you sure you want to remove ACLs: \n %s from resource filter `%s`? (y/n)", entryLines(t.bindings), patternText(t.filter))
}

func (t *aclsTool) list(ctx context.Context, c *connect.Client) error {
	filters, err := t.resourceFilters()
	err = errors.Join(err, checkPrincipals(t.listed))
	if err != nil {
		return err
	}
	if filters == nil {
		filters = []acl.Filter{acl.Everything()}
	}
	bindings, err := access.MatchingACLs(ctx, c, filters)
	if err != nil {
		return security.ACLFailure(c, err)
	}
	if t.listed == nil {
		t.printCurrent(bindings)
	}
	for _, principal := range t.listed {
		t.printf("ACLs for principal `%s`\n", principal)
		t.printCurrent(slices.DeleteFunc(slices.Clone(bindings), func(b acl.Binding) bool { return b.Principal != principal }))
	}
	return nil
}

func (t *aclsTool) printCurrent(sorted []acl.Binding) {
	start := 0
	for i, b := range sorted {
		if i+1 == len(sorted) || !b.SameResource(sorted[i+1]) {
			t.printf("Current ACLs for resource `%s`:\n%s\n", patternText(b.Filter()), entryLines(sorted[start:i+1]))
			start = i + 1
		}
	}
}

func patternText(f acl.Filter) string {
	return fmt.Sprintf("ResourcePattern(resourceType=%s, name=%s, patternType=%s)", f.Type, output.Clean(*f.Name), f.Pattern)
}

func entryText(b acl.Binding) string {
	return output.Clean(fmt.Sprintf("(principal=%s, host=%s, operation=%s, permissionType=%s)", b.Principal, b.Host, b.Operation, b.Permission))
}

func entryLines(bindings []acl.Binding) string {
	var lines strings.Builder
	for _, b := range bindings {
		lines.WriteString("\t" + entryText(b) + "\n")
	}
	return lines.String()
}
