package kafkatool

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"sluice/cmd/sluice/internal/command/security"
	"sluice/internal/auth/acl"
)

// aclTarget is one resource pattern of a kafka-acls command line, with its ACLs.
type aclTarget struct {
	filter   acl.Filter
	bindings []acl.Binding // empty if no principal is named
}

// The operations of --producer and --consumer.
var (
	producerOperations = map[acl.ResourceType][]acl.Operation{
		acl.Topic: {acl.Write, acl.Describe, acl.Create}, acl.TransactionalID: {acl.Write, acl.Describe},
	}
	consumerOperations = map[acl.ResourceType][]acl.Operation{acl.Topic: {acl.Read, acl.Describe}, acl.Group: {acl.Read}}
)

func (t *aclsTool) resourceFilters() (filters []acl.Filter, err error) {
	pattern, known := acl.ParsePatternType(t.pattern)
	if !known {
		return nil, fmt.Errorf("--resource-pattern-type %s: want literal, prefixed, any or match", t.pattern)
	}
	cluster := t.idempotent
	for _, r := range t.Resources() {
		if r.Type != acl.TransactionalID {
			r.Name = strings.TrimSpace(r.Name)
		}
		if r.Type != acl.Cluster {
			filters = append(filters, r.Filter(pattern))
		} else if pattern == acl.Literal { // otherwise Kafka's tool ignores --cluster
			cluster = true
		}
	}
	if cluster {
		filters = append(filters, security.Resource{Type: acl.Cluster, Name: acl.ClusterName}.Filter(acl.Literal))
	}
	return filters, nil
}

// targets returns what --add or --remove applies to.
func (t *aclsTool) targets() (targets []aclTarget, err error) {
	filters, err := t.resourceFilters()
	err = errors.Join(err, t.checkRoles(), checkPrincipals(slices.Concat(t.principals[:]...)))
	if err != nil {
		return nil, err
	}
	for _, filter := range filters {
		operations, err := t.operationsOn(filter.Type)
		if err != nil {
			return nil, err
		}
		if operations != nil {
			targets = append(targets, aclTarget{filter, t.bindings(filter, operations)})
		}
	}
	if targets == nil {
		return nil, errors.New("name a resource, such as --topic, --group or --cluster")
	}
	return targets, nil
}

func (t *aclsTool) checkRoles() error {
	given := t.flags.Changed
	switch role := t.producer || t.consumer; {
	case role && slices.ContainsFunc([]string{"operation", "deny-principal", "deny-host"}, given):
		return errors.New("--producer and --consumer exclude --operation, --deny-principal and --deny-host")
	case role && !given("topic"), t.consumer && !given("group"):
		return errors.New("--producer needs --topic, and --consumer needs --topic and --group")
	case !t.producer && (t.idempotent || t.consumer && (given("cluster") || given("transactional-id"))):
		return errors.New("--idempotent, and --consumer with --cluster or --transactional-id, need --producer")
	}
	return nil
}

func checkPrincipals(principals []string) error {
	for _, p := range principals {
		if _, ok := acl.ParsePrincipal(p); !ok {
			return fmt.Errorf("principal %q: want User:NAME", p)
		}
	}
	return nil
}

func (t *aclsTool) operationsOn(resource acl.ResourceType) (operations []acl.Operation, err error) {
	if t.producer {
		operations = append(operations, producerOperations[resource]...)
	}
	if t.consumer {
		operations = append(operations, consumerOperations[resource]...)
	}
	if t.idempotent && resource == acl.Cluster {
		operations = append(operations, acl.IdempotentWrite)
	}
	if t.producer || t.consumer {
		return operations, nil
	}
	for _, name := range t.operations {
		op, _ := acl.ParseOperation(strings.TrimSpace(name))
		if op != acl.All && !slices.Contains(resource.Operations(), op) {
			return nil, fmt.Errorf("--operation %s: a %s supports only ALL and %v", name, resource, resource.Operations())
		}
		operations = append(operations, op)
	}
	return operations, nil
}

func (t *aclsTool) bindings(resource acl.Filter, operations []acl.Operation) (bindings []acl.Binding) {
	for permission, principals := range t.principals {
		for _, principal := range principals {
			for _, host := range t.hosts[permission] {
				for _, op := range operations {
					bindings = append(bindings, acl.Binding{
						Type: resource.Type, Pattern: resource.Pattern, Name: *resource.Name, Operation: op,
						Principal: strings.TrimSpace(principal), Host: strings.TrimSpace(host), Permission: acl.Permission(permission),
					})
				}
			}
		}
	}
	slices.SortFunc(bindings, acl.Binding.Compare)
	return slices.Compact(bindings)
}
