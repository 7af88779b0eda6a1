package jsonschema

import "strings"

// A shape is one aspect of a node, or all of them together. A comparison matches shapes of the same
// kind: {"type": "string", "enum": ["a"]} is the allOf of a string and an enum, and a list of types
// is their anyOf.
type shape struct {
	*node
	kind string // a type's name, or one of the constants below
}

const (
	shapeAnything  = "any value"
	shapeNothing   = "no value"
	shapeEnum      = "enum"
	shapeConst     = "const"
	shapeNot       = "not"
	shapeCondition = "if"
	shapeAllOf     = "allOf"
	shapeAnyOf     = "anyOf"
	shapeOneOf     = "oneOf"
	shapeTypes     = "types"   // an anyOf of the node's types
	shapeAspects   = "aspects" // an allOf of the node's aspects
)

// shapeOf returns the shape of a whole node. A nil node, like an absent keyword, allows anything.
func shapeOf(n *node) shape {
	if n == nil {
		return shape{kind: shapeAnything}
	}
	if n.never {
		return shape{n, shapeNothing}
	}
	switch aspects := n.aspects(); len(aspects) {
	case 0:
		return shape{n, shapeAnything}
	case 1:
		return aspects[0]
	default:
		return shape{n, shapeAspects}
	}
}

func (n *node) aspects() []shape {
	var aspects []shape
	add := func(present bool, kind string) {
		if present {
			aspects = append(aspects, shape{n, kind})
		}
	}
	switch len(n.types) {
	case 0: // the keywords imply the type
		add(n.constrainsObjects(), "object")
		add(n.constrainsArrays(), "array")
		add(n.constrainsNumbers(), "number")
		add(n.minLength != absent || n.maxLength != absent || n.pattern != nil, "string")
	case 1:
		add(true, n.types[0])
	default:
		add(true, shapeTypes)
	}
	add(n.enum != nil, shapeEnum)
	add(n.constant != nil, shapeConst)
	add(n.allOf != nil, shapeAllOf)
	add(n.anyOf != nil, shapeAnyOf)
	add(n.oneOf != nil, shapeOneOf)
	add(n.not != nil, shapeNot)
	add(n.condition != nil, shapeCondition)
	if n.ref != nil {
		aspects = append(aspects, shapeOf(n.ref))
	}
	return aspects
}

func (n *node) constrainsNumbers() bool {
	return n.minimum != nil || n.maximum != nil || n.exclusiveMinimum != nil || n.exclusiveMaximum != nil || n.multipleOf != nil
}

func (n *node) constrainsArrays() bool {
	return n.tuple != nil || n.items != nil || n.contains != nil || n.unevaluatedItems != nil ||
		n.minItems != absent || n.maxItems != absent || n.uniqueItems
}

func (n *node) constrainsObjects() bool {
	return n.properties != nil || n.patternProperties != nil || n.additionalProperties != nil ||
		n.propertyNames != nil || n.unevaluatedProperties != nil || n.required != nil || n.dependencies != nil ||
		n.minProperties != absent || n.maxProperties != absent
}

// combination returns how a shape combines others, and those; or "" if it is no combination.
func (s shape) combination(shapeOf func(*node) shape) (criterion string, parts []shape) {
	var nodes []*node
	switch s.kind {
	case shapeAspects:
		return shapeAllOf, s.aspects()
	case shapeTypes:
		for _, name := range s.types {
			parts = append(parts, shape{s.node, name})
		}
		return shapeAnyOf, parts
	case shapeAllOf:
		nodes = s.allOf
	case shapeAnyOf:
		nodes = s.anyOf
	case shapeOneOf:
		nodes = s.oneOf
	default:
		return "", nil
	}
	for _, n := range nodes {
		parts = append(parts, shapeOf(n))
	}
	return s.kind, parts
}

// family returns the same text for kinds that are compared keyword by keyword.
func (s shape) family() string {
	switch s.kind {
	case "integer":
		return "number"
	case shapeConst:
		return shapeEnum
	default:
		return s.kind
	}
}

// values returns the values of an enum or const.
func (s shape) values() *valueSet {
	if s.kind == shapeConst {
		return s.constant
	}
	return s.enum
}

// String describes the shape in a message.
func (s shape) String() string {
	switch s.kind {
	case shapeTypes:
		return strings.Join(s.types, " or ")
	case shapeAspects:
		var names []string
		for _, aspect := range s.aspects() {
			names = append(names, aspect.String())
		}
		return strings.Join(names, " with ")
	default:
		return s.kind
	}
}
