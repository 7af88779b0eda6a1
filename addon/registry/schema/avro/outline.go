package avro

import (
	"math"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/jsontree"
)

// Outline implements schema.Outliner.
func (s *Schema) Outline(string) (schema.Outline, error) { return s.root.outline(), nil }

func (n *node) outline() (o schema.Outline) {
	format := jsontree.Value{Kind: jsontree.Object, Items: n.properties}
	switch l := n.logical; {
	case l.layout != "":
		return schema.Outline{Kind: schema.KindString, Layout: l.layout}
	case l.precision > 0:
		step := math.Pow10(-l.scale)
		return schema.Outline{Kind: schema.KindNumber, Step: step, Max: new(math.Pow10(l.precision-l.scale) - step)}
	case l.isUUID, n.kind == kindString && format.Get("logicalType") != nil && format.Get("logicalType").Text == "uuid":
		return schema.Outline{Kind: schema.KindString, Format: "uuid"}
	}
	switch n.kind {
	case kindBoolean:
		o.Kind = schema.KindBoolean
	case kindInt:
		o = schema.Outline{Kind: schema.KindInteger, Max: new(float64(math.MaxInt32))}
	case kindLong:
		o.Kind = schema.KindInteger
	case kindFloat, kindDouble:
		o.Kind = schema.KindNumber
	case kindString, kindBytes:
		o = schema.Outline{Kind: schema.KindString, Latin1: n.kind == kindBytes}
	case kindFixed:
		o = schema.Outline{Kind: schema.KindString, Latin1: true, Min: new(float64(n.size)), Max: new(float64(n.size))}
	case kindEnum:
		o.Kind = schema.KindString
		for _, symbol := range n.symbols {
			o.Literals = append(o.Literals, string(jsontree.AppendString(nil, symbol)))
		}
	case kindArray:
		o = schema.Outline{Kind: schema.KindArray, Element: n.elementOutline}
	case kindMap:
		o = schema.Outline{Kind: schema.KindMap, Key: &schema.Outline{Kind: schema.KindString}, Element: n.elementOutline}
	case kindUnion:
		o.Kind = schema.KindChoice
		for _, branch := range n.branches {
			o.Choices = append(o.Choices, branch.outline)
		}
	case kindRecord:
		o.Kind = schema.KindObject
		for _, f := range n.fields {
			o.Fields = append(o.Fields, schema.Field{Name: f.name, Optional: f.defaultValue != nil, Outline: f.typ.outline})
		}
	}
	return o
}

func (n *node) elementOutline(int) schema.Outline { return n.element.outline() }
