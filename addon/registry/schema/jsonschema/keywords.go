package jsonschema

import (
	"math"
	"slices"
	"strconv"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/jsontree"
)

var typeNames = []string{"null", "boolean", "integer", "number", "string", "array", "object"}

// parseNode returns the node of a schema, without its references. It builds each node once.
func (p *parser) parseNode(v *jsontree.Value, in *resource) *node {
	if n := p.nodes[v]; n != nil {
		return n
	}
	if len(p.nodes) == schema.MaxSubschemas {
		p.fail(in, v, "%w", schema.Exceeded("the schema has more than %d subschemas", schema.MaxSubschemas))
	}
	if p.err != nil {
		return nil
	}
	n := &node{source: v, resource: in, never: v.Kind == jsontree.Bool && !v.IsTrue(), hasDefault: v.Get("default") != nil}
	p.nodes[v] = n
	if v.Kind != jsontree.Object && v.Kind != jsontree.Bool {
		p.fail(in, v, "a schema is an object or a boolean, not %s", v.Describe())
	}
	p.identify(n)
	k := keywords{p, n, v}
	k.definitions()
	if v.Get("$ref") != nil && n.resource.draft < draft2019 {
		k.object = nil // these drafts ignore everything beside $ref
	}
	k.general()
	k.numbers()
	k.arrays()
	k.objects()
	return n
}

// keywords reads the keywords of one schema into its node.
type keywords struct {
	p      *parser
	n      *node
	object *jsontree.Value
}

// get returns a keyword's value, or nil if the node lacks it or its draft is older than since.
func (k keywords) get(keyword string, since int) *jsontree.Value {
	if k.n.resource.draft < since {
		return nil
	}
	return k.object.Get(keyword)
}

// is reports whether v is present, and fails if it has another kind.
func (k keywords) is(v *jsontree.Value, kind jsontree.Kind) bool {
	if v != nil && v.Kind != kind {
		k.p.fail(k.n.resource, v, "expected a JSON %s, got %s", kind, v.Describe())
	}
	return v.Is(kind)
}

// each calls visit for the items of v, which must be an array or an object as kind says.
func (k keywords) each(v *jsontree.Value, kind jsontree.Kind, visit func(*jsontree.Value)) {
	if k.is(v, kind) {
		for i := range v.Items {
			visit(&v.Items[i])
		}
	}
}

func (k keywords) subschema(v *jsontree.Value) *node {
	if v == nil {
		return nil
	}
	child := k.p.parseNode(v, k.n.resource)
	k.p.children[k.n] = append(k.p.children[k.n], child)
	return child
}

func (k keywords) subschemas(v *jsontree.Value) []*node {
	if v == nil {
		return nil
	}
	list := []*node{}
	k.each(v, jsontree.Array, func(item *jsontree.Value) { list = append(list, k.subschema(item)) })
	return list
}

func (k keywords) names(v *jsontree.Value) []string {
	var list []string
	k.each(v, jsontree.Array, func(item *jsontree.Value) {
		if k.is(item, jsontree.String) {
			list = append(list, item.Text)
		}
	})
	return list
}

func (k keywords) number(v *jsontree.Value) *number {
	if !k.is(v, jsontree.Number) {
		return nil
	}
	return new(parseNumber(v.Text))
}

func (k keywords) count(keyword string, since int) int {
	v := k.get(keyword, since)
	n := k.number(v)
	if n == nil {
		return absent
	}
	if n.sign < 0 || !n.isInteger() {
		k.p.fail(k.n.resource, v, "%q must be a whole number of 0 or more, not %s", keyword, v.Describe())
	}
	count, _ := strconv.ParseFloat(v.Text, 64)
	return int(min(count, math.MaxInt32))
}

func (k keywords) pattern(at *jsontree.Value, text string) *pattern {
	if k.p.patterns[text] == nil && k.p.err == nil {
		compiled, err := compilePattern(text, &k.p.patternBudget)
		if err != nil {
			k.p.fail(k.n.resource, at, "%w", err)
		}
		k.p.patterns[text] = compiled
	}
	return k.p.patterns[text]
}

// definitions parses the definitions now, because a reference may name the $id of one.
func (k keywords) definitions() {
	for _, keyword := range []string{"definitions", "$defs"} {
		k.each(k.object.Get(keyword), jsontree.Object, func(v *jsontree.Value) {
			if v.Kind == jsontree.Object {
				k.p.parseNode(v, k.n.resource)
			}
		})
	}
}

func (k keywords) general() {
	n := k.n
	addType := func(v *jsontree.Value) {
		if v.Kind != jsontree.String || !slices.Contains(typeNames, v.Text) {
			k.p.fail(n.resource, v, "%s is not a type; the types are %v", v.Describe(), typeNames)
		} else if !slices.Contains(n.types, v.Text) {
			n.types = append(n.types, v.Text)
		}
	}
	if types := k.get("type", draft4); types.Is(jsontree.Array) {
		k.each(types, jsontree.Array, addType)
	} else if types != nil {
		addType(types)
	}
	if enum := k.get("enum", draft4); k.is(enum, jsontree.Array) {
		n.enum = newValueSet(enum.Items)
	}
	if constant := k.get("const", draft6); constant != nil {
		n.constant = newValueSet([]jsontree.Value{*constant})
	}
	n.allOf = k.subschemas(k.get("allOf", draft4))
	n.anyOf = k.subschemas(k.get("anyOf", draft4))
	n.oneOf = k.subschemas(k.get("oneOf", draft4))
	n.not = k.subschema(k.get("not", draft4))
	n.condition = k.subschema(k.get("if", draft7))
	n.then = k.subschema(k.get("then", draft7))
	n.otherwise = k.subschema(k.get("else", draft7))

	n.minLength, n.maxLength = k.count("minLength", draft4), k.count("maxLength", draft4)
	if text := k.get("pattern", draft4); k.is(text, jsontree.String) {
		n.pattern = k.pattern(text, text.Text)
	}
}

func (k keywords) numbers() {
	// In draft 4 the exclusive keyword is a flag on the other one.
	bounds := func(inclusiveKeyword, exclusiveKeyword string) (inclusive, exclusive *number) {
		inclusive = k.number(k.get(inclusiveKeyword, draft4))
		switch v := k.get(exclusiveKeyword, draft4); {
		case v.IsTrue():
			return nil, inclusive
		case v.Is(jsontree.Bool):
			return inclusive, nil
		default:
			return inclusive, k.number(v)
		}
	}
	n := k.n
	n.minimum, n.exclusiveMinimum = bounds("minimum", "exclusiveMinimum")
	n.maximum, n.exclusiveMaximum = bounds("maximum", "exclusiveMaximum")
	divisor := k.get("multipleOf", draft4)
	n.multipleOf = k.number(divisor)
	if n.multipleOf != nil && n.multipleOf.sign <= 0 {
		k.p.fail(n.resource, divisor, `"multipleOf" must be greater than 0`)
	}
}

func (k keywords) arrays() {
	n := k.n
	items := k.get("items", draft4)
	switch prefix := k.get("prefixItems", draft2020); {
	case prefix != nil:
		n.tuple, n.afterTuple = k.subschemas(prefix), k.subschema(items)
	case items.Is(jsontree.Array):
		n.tuple, n.afterTuple = k.subschemas(items), k.subschema(k.get("additionalItems", draft4))
	default:
		n.items = k.subschema(items)
	}
	n.contains = k.subschema(k.get("contains", draft6))
	n.minContains, n.maxContains = k.count("minContains", draft2019), k.count("maxContains", draft2019)
	n.minItems, n.maxItems = k.count("minItems", draft4), k.count("maxItems", draft4)
	unique := k.get("uniqueItems", draft4)
	n.uniqueItems = k.is(unique, jsontree.Bool) && unique.IsTrue()
	n.unevaluatedItems = k.subschema(k.get("unevaluatedItems", draft2019))
	k.p.tracksEvaluated = k.p.tracksEvaluated || n.unevaluatedItems != nil
}

func (k keywords) objects() {
	n := k.n
	if properties := k.get("properties", draft4); properties != nil {
		n.properties = map[string]*node{}
		k.each(properties, jsontree.Object, func(v *jsontree.Value) {
			n.properties[v.Key] = k.subschema(v)
			n.propertyOrder = append(n.propertyOrder, v.Key)
		})
	}
	k.each(k.get("patternProperties", draft4), jsontree.Object, func(v *jsontree.Value) {
		n.patternProperties = append(n.patternProperties, patternProperty{k.pattern(v, v.Key), k.subschema(v)})
	})
	n.additionalProperties = k.subschema(k.get("additionalProperties", draft4))
	n.propertyNames = k.subschema(k.get("propertyNames", draft6))
	n.required = k.names(k.get("required", draft4))
	n.minProperties, n.maxProperties = k.count("minProperties", draft4), k.count("maxProperties", draft4)

	addDependency := func(v *jsontree.Value) {
		if v.Kind == jsontree.Array {
			n.dependencies = append(n.dependencies, dependency{property: v.Key, required: k.names(v)})
		} else {
			n.dependencies = append(n.dependencies, dependency{property: v.Key, schema: k.subschema(v)})
		}
	}
	k.each(k.get("dependencies", draft4), jsontree.Object, addDependency)
	k.each(k.get("dependentRequired", draft2019), jsontree.Object, addDependency)
	k.each(k.get("dependentSchemas", draft2019), jsontree.Object, addDependency)
	n.unevaluatedProperties = k.subschema(k.get("unevaluatedProperties", draft2019))
	k.p.tracksEvaluated = k.p.tracksEvaluated || n.unevaluatedProperties != nil
}
