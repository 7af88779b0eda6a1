package redpanda

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sluice/client/access"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/auth/acl"
	"sluice/internal/auth/scram"
)

// userCreate replaces the password of an existing user, so that an init step can run twice.
func userCreate(ctx context.Context, in *invocation) error {
	given := in.flags.String("password", "", "the new user's password, or with -p that of --user")
	short := in.flags.StringP("new-password", "p", "", "the new user's password")
	mechanismName := in.flags.String("mechanism", "scram-sha-256", "scram-sha-256 or scram-sha-512")
	c, err := in.parse()
	if err != nil {
		return err
	}
	if *short != "" {
		c["pass"] = cmp.Or(*given, c["pass"])
	}
	password := cmp.Or(*short, *given)
	mechanism, known := access.Mechanism(strings.ToUpper(*mechanismName))
	switch {
	case in.flags.NArg() != 1 || password == "":
		return errors.New("want USER -p PASSWORD")
	case !known:
		return errors.New("--mechanism: want scram-sha-256 or scram-sha-512")
	}
	c.useAdminHost()
	client, err := in.connect(ctx, c)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := client.Bound(ctx)
	defer cancel()
	credential := access.Credential{User: in.flags.Arg(0), Mechanism: mechanism, Iterations: scram.MinIterations}
	output.Warn(in.Err, access.NodeLoginWarning(ctx, client.Client, credential.User))
	if err := access.SetCredential(ctx, client.Client, credential, password); err != nil {
		return err
	}
	_, err = fmt.Fprintf(in.Out, "Created user %q.\n", credential.User)
	return err
}

func aclCreate(ctx context.Context, in *invocation) error {
	list := func(name, usage string) *[]string { return in.flags.StringSlice(name, nil, usage) }
	names := [...]*[]string{
		acl.Topic: list("topic", "topics"), acl.Group: list("group", "groups"), acl.Cluster: new([]string), acl.TransactionalID: list("transactional-id", "transactional IDs"),
	}
	cluster := in.flags.Bool("cluster", false, "the cluster is one of the resources")
	pattern := in.flags.String("resource-pattern-type", "literal", "literal or prefixed")
	operations := list("operation", "operations")
	sides := []struct {
		deny              bool
		principals, hosts *[]string
	}{
		{false, list("allow-principal", "users to allow"), list("allow-host", "their addresses; by default all")},
		{true, list("deny-principal", "users to deny"), list("deny-host", "their addresses; by default all")},
	}
	c, err := in.parse()
	if err != nil {
		return err
	}
	prefixed := strings.EqualFold(*pattern, "prefixed")
	if in.flags.NArg() > 0 || !prefixed && !strings.EqualFold(*pattern, "literal") {
		return errors.New("want only flags, and the pattern type literal or prefixed")
	}
	if *cluster {
		*names[acl.Cluster] = []string{acl.ClusterName}
	}
	var resources []access.Resource
	for t := acl.Topic; t <= acl.TransactionalID; t++ {
		for _, name := range *names[t] {
			resources = append(resources, access.Resource{Type: t, Name: name})
		}
	}
	var bindings []acl.Binding
	for _, side := range sides {
		if len(*side.hosts) == 0 {
			*side.hosts = []string{acl.Wildcard}
		}
		for _, principal := range *side.principals {
			more, err := applicable(access.Grant{Principal: principal, Operations: *operations, Resources: resources, Hosts: *side.hosts, Prefixed: prefixed, Deny: side.deny})
			if err != nil {
				return err
			}
			bindings = append(bindings, more...)
		}
	}
	if len(bindings) == 0 {
		return errors.New("want a principal, a resource, and an operation that applies to it")
	}
	created, err := access.CreateACLs(ctx, sender{in, c}, bindings)
	rows := []string{"PRINCIPAL\tHOST\tRESOURCE-TYPE\tRESOURCE-NAME\tRESOURCE-PATTERN-TYPE\tOPERATION\tPERMISSION\tERROR"}
	for _, b := range created {
		rows = append(rows, fmt.Sprintf("%s\t%s\t%s\t%s\t%s\t%s\t%s\t", b.Principal, b.Host, b.Type, b.Name, b.Pattern, b.Operation, b.Permission))
	}
	return cmp.Or(err, in.printTable(rows...))
}

// applicable returns the ACLs of a grant that can have an effect. rpk pairs every operation with every resource.
func applicable(g access.Grant) (bindings []acl.Binding, _ error) {
	for _, word := range g.Operations {
		operation, known := acl.ParseOperation(strings.ToLower(word))
		if !known {
			return nil, fmt.Errorf("unknown operation %q", word)
		}
		one := g
		one.Operations = []string{word}
		one.Resources = slices.DeleteFunc(slices.Clone(g.Resources), func(r access.Resource) bool {
			return operation != acl.All && !slices.Contains(r.Type.Operations(), operation)
		})
		if len(one.Resources) == 0 {
			continue
		}
		more, err := one.Bindings()
		if err != nil {
			return nil, err
		}
		bindings = append(bindings, more...)
	}
	return bindings, nil
}
