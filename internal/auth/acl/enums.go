package acl

import "strings"

// ResourceType is a kind of resource. Like the other enums, it has Kafka's wire values.
type ResourceType int8

// The resource types. AnyResource is for filters.
const (
	AnyResource ResourceType = iota + 1
	Topic
	Group
	Cluster
	TransactionalID
	DelegationToken
	User
)

// PatternType is how a binding's name matches resources.
type PatternType int8

// The pattern types. AnyPattern and Match are for filters.
const (
	AnyPattern PatternType = iota + 1
	Match
	Literal
	Prefixed
)

// Permission is the effect of a binding.
type Permission int8

// The permissions. AnyPermission is for filters.
const (
	AnyPermission Permission = iota + 1
	Deny
	Allow
)

// Operation is what a principal does to a resource.
type Operation int8

// The operations. AnyOperation is for filters.
const (
	AnyOperation Operation = iota + 1
	All
	Read
	Write
	Create
	Delete
	Alter
	Describe
	ClusterAction
	DescribeConfigs
	AlterConfigs
	IdempotentWrite
	CreateTokens
	DescribeTokens
	TwoPhaseCommit
)

// names lists the names of an enum's values, starting at 1.
type names[E ~int8] []string

var (
	resourceNames   = names[ResourceType]{"ANY", "TOPIC", "GROUP", "CLUSTER", "TRANSACTIONAL_ID", "DELEGATION_TOKEN", "USER"}
	patternNames    = names[PatternType]{"ANY", "MATCH", "LITERAL", "PREFIXED"}
	permissionNames = names[Permission]{"ANY", "DENY", "ALLOW"}
	operationNames  = names[Operation]{
		"ANY", "ALL", "READ", "WRITE", "CREATE", "DELETE", "ALTER", "DESCRIBE", "CLUSTER_ACTION", "DESCRIBE_CONFIGS",
		"ALTER_CONFIGS", "IDEMPOTENT_WRITE", "CREATE_TOKENS", "DESCRIBE_TOKENS", "TWO_PHASE_COMMIT",
	}
)

func (n names[E]) has(e E) bool { return e >= 1 && int(e) <= len(n) }

func (n names[E]) of(e E) string {
	if !n.has(e) {
		return "UNKNOWN"
	}
	return n[e-1]
}

func (n names[E]) parse(s string) (E, bool) {
	strip := strings.NewReplacer("_", "", "-", "").Replace
	for i, name := range n {
		if strings.EqualFold(strip(name), strip(s)) {
			return E(i + 1), true
		}
	}
	return 0, false
}

func (t ResourceType) String() string { return resourceNames.of(t) }
func (p PatternType) String() string  { return patternNames.of(p) }
func (p Permission) String() string   { return permissionNames.of(p) }
func (o Operation) String() string    { return operationNames.of(o) }

// Known reports whether Kafka defines the value.
func (t ResourceType) Known() bool { return resourceNames.has(t) }

// Known reports whether Kafka defines the value.
func (p PatternType) Known() bool { return patternNames.has(p) }

// Known reports whether Kafka defines the value.
func (p Permission) Known() bool { return permissionNames.has(p) }

// Known reports whether Kafka defines the value.
func (o Operation) Known() bool { return operationNames.has(o) }

// ParseOperation ignores case, hyphens and underscores.
func ParseOperation(s string) (Operation, bool) { return operationNames.parse(s) }

// ParsePatternType ignores case.
func ParsePatternType(s string) (PatternType, bool) { return patternNames.parse(s) }

var operationsOf = map[ResourceType][]Operation{
	Topic:           {Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs},
	Group:           {Read, Delete, Describe, DescribeConfigs, AlterConfigs},
	Cluster:         {Create, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite},
	TransactionalID: {Write, Describe, TwoPhaseCommit},
	DelegationToken: {Describe},
	User:            {CreateTokens, DescribeTokens},
}

// Operations returns the operations that apply to a type. The slice must not be modified.
func (t ResourceType) Operations() []Operation { return operationsOf[t] }

// Implies reports whether allowing o also allows other. Denials imply nothing.
func (o Operation) Implies(other Operation) bool {
	return other == Describe && (o == Read || o == Write || o == Delete || o == Alter) ||
		other == DescribeConfigs && o == AlterConfigs
}
