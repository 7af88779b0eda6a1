package jsonschema

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/jsontree"
)

// Outline implements schema.Outliner. It leaves out conditions, negations and dependencies.
func (s *Schema) Outline(string) (schema.Outline, error) {
	return conjunction{}.and(s.root).outline(), nil
}

// A conjunction is all the schemas that apply to one value.
type conjunction struct {
	nodes []*node
	// open has the anyOf and oneOf lists of those nodes from which no branch has been chosen.
	open [][]*node
}

// and returns a new conjunction that also has n, which may be nil, and all that n includes.
func (c conjunction) and(n *node) conjunction {
	if n == nil || slices.Contains(c.nodes, n) {
		return c
	}
	c.nodes = append(slices.Clip(c.nodes), n)
	for _, branches := range [][]*node{n.anyOf, n.oneOf} {
		if len(branches) > 0 {
			c.open = append(slices.Clip(c.open), branches)
		}
	}
	if n.dynamicRef != nil {
		c = c.and(n.dynamicRef.target)
	}
	for _, included := range n.allOf {
		c = c.and(included)
	}
	return c.and(n.ref)
}

func (c conjunction) outline() schema.Outline {
	o := schema.Outline{Kind: schema.KindChoice}
	if len(c.open) > 0 {
		for _, branch := range c.open[0] {
			o.Choices = append(o.Choices, func() schema.Outline { return conjunction{c.nodes, c.open[1:]}.and(branch).outline() })
		}
		return o
	}
	if literals, found := c.literals(); found {
		return literals
	}
	types := c.types()
	if len(types) == 1 {
		return c.outlineAs(types[0])
	}
	for _, name := range types {
		o.Choices = append(o.Choices, func() schema.Outline { return c.outlineAs(name) })
	}
	return o
}

func (c conjunction) literals() (o schema.Outline, found bool) {
	var values []jsontree.Value
	for _, n := range c.nodes {
		if n.constant != nil {
			values = []jsontree.Value{*n.source.Get("const")}
			break
		}
		if n.enum != nil {
			values = n.source.Get("enum").Items
		}
	}
	o.Kind = schema.KindNumber // which stands for any JSON
	for _, v := range values {
		o.Literals = append(o.Literals, string(jsontree.Style{}.Append(nil, &v)))
		if v.Kind == jsontree.String {
			o.Kind = schema.KindString
		}
	}
	return o, len(values) > 0
}

// types returns the types that all nodes allow. If none names a type, their keywords suggest one.
func (c conjunction) types() []string {
	var allowed []string
	suggested := "string"
	for _, n := range c.nodes {
		switch {
		case len(n.types) > 0 && allowed == nil:
			allowed = slices.Clone(n.types)
		case len(n.types) > 0:
			narrowed := slices.DeleteFunc(slices.Clone(n.types), func(t string) bool {
				return !slices.Contains(allowed, t) && (t != "integer" || !slices.Contains(allowed, "number"))
			})
			if len(narrowed) > 0 {
				allowed = narrowed
			}
		case len(n.properties)+len(n.required) > 0:
			suggested = "object"
		case n.items != nil || n.tuple != nil:
			suggested = "array"
		case cmp.Or(n.minimum, n.maximum, n.exclusiveMinimum, n.exclusiveMaximum) != nil:
			suggested = "number"
		}
	}
	if allowed == nil {
		return []string{suggested}
	}
	return allowed
}

func (c conjunction) outlineAs(typeName string) (o schema.Outline) {
	switch typeName {
	case "boolean":
		o.Kind = schema.KindBoolean
	case "integer":
		o = c.numberOutline(schema.KindInteger)
	case "number":
		o = c.numberOutline(schema.KindNumber)
	case "string":
		o.Kind = schema.KindString
		for _, n := range c.nodes {
			narrow(&o, count(n.minLength), count(n.maxLength))
			o.Format = cmp.Or(o.Format, n.keyword("format"))
			o.Pattern = cmp.Or(o.Pattern, n.keyword("pattern"))
		}
	case "array":
		o = schema.Outline{Kind: schema.KindArray, Element: c.element}
		for _, n := range c.nodes {
			narrow(&o, count(n.minItems), count(n.maxItems))
			if n.tuple != nil {
				narrow(&o, count(len(n.tuple)), count(max(len(n.tuple), n.minItems)))
			}
		}
	case "object":
		o = c.objectOutline()
	}
	return o
}

func (n *node) keyword(name string) string {
	if v := n.source.Get(name); v.Is(jsontree.String) {
		return v.Text
	}
	return ""
}

func (c conjunction) numberOutline(kind schema.OutlineKind) schema.Outline {
	o := schema.Outline{Kind: kind}
	for _, n := range c.nodes {
		narrow(&o, n.minimum.float(), n.maximum.float())
		if bound := n.exclusiveMinimum.float(); bound != nil {
			narrow(&o, new(math.Nextafter(*bound, math.Inf(1))), nil)
		}
		if bound := n.exclusiveMaximum.float(); bound != nil {
			narrow(&o, nil, new(math.Nextafter(*bound, math.Inf(-1))))
		}
		if step := n.multipleOf.float(); step != nil {
			o.Step = *step
		}
	}
	return o
}

func (n *number) float() *float64 {
	if n == nil {
		return nil
	}
	f, _ := strconv.ParseFloat(n.spelling, 64) // saturates
	return &f
}

func count(n int) *float64 {
	if n == absent {
		return nil
	}
	return new(float64(n))
}

func narrow(o *schema.Outline, least, most *float64) {
	if least != nil && (o.Min == nil || *least > *o.Min) {
		o.Min = least
	}
	if most != nil && (o.Max == nil || *most < *o.Max) {
		o.Max = most
	}
}

func (c conjunction) element(index int) schema.Outline {
	var element conjunction
	for _, n := range c.nodes {
		if index < len(n.tuple) {
			element = element.and(n.tuple[index])
		} else {
			element = element.and(n.items).and(n.afterTuple)
		}
		if index < max(n.minContains, 1) {
			element = element.and(n.contains)
		}
	}
	return element.outline()
}

func (c conjunction) objectOutline() schema.Outline {
	o, places := schema.Outline{Kind: schema.KindObject}, map[string]int{}
	for _, n := range c.nodes {
		for i, name := range slices.Concat(n.propertyOrder, n.required) {
			if _, known := places[name]; !known {
				places[name] = len(o.Fields)
				o.Fields = append(o.Fields, schema.Field{Name: name, Optional: true, Outline: func() schema.Outline { return c.property(name) }})
			}
			if i >= len(n.propertyOrder) {
				o.Fields[places[name]].Optional = false
			}
		}
	}
	hasValues := func(n *node) bool { return n.additionalProperties != nil && !n.additionalProperties.never }
	if len(o.Fields) == 0 && slices.ContainsFunc(c.nodes, hasValues) {
		return schema.Outline{Kind: schema.KindMap, Key: &schema.Outline{Kind: schema.KindString}, Element: func(int) schema.Outline { return c.property("") }}
	}
	return o
}

func (c conjunction) property(name string) schema.Outline {
	var property conjunction
	for _, n := range c.nodes {
		property = property.and(cmp.Or(n.properties[name], n.additionalProperties))
	}
	return property.outline()
}
