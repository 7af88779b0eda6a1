package avro

import (
	"slices"
	"strconv"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/jsontree"
)

func (p *parser) checkDefaults() error {
	c := defaultCheck{budget: schema.PayloadBudget(len(p.text))}
	for _, f := range p.defaulted {
		valid := c.fits(f.typ, f.defaultValue, 0)
		if c.budget < 0 {
			return p.errorf(f.defaultValue, "%w", schema.Exceeded("checking the defaults takes too many steps"))
		}
		if !valid {
			return p.errorf(f.defaultValue, "the default of field %s is %s, which is not a valid %s",
				schema.Abbreviate(f.name), f.defaultValue.Describe(), f.typ)
		}
	}
	return nil
}

type defaultCheck struct{ budget schema.Budget }

// fits reports whether Java accepts v as a default of the type. That is less than Encode demands:
// any string passes for an enum or a fixed, and a record may have unknown fields.
func (c *defaultCheck) fits(n *node, v *jsontree.Value, depth int) bool {
	if v == nil || depth > schema.MaxNesting || !c.budget.Spend(1) {
		return false
	}
	switch n.kind {
	case kindNull:
		return v.Kind == jsontree.Null
	case kindBoolean:
		return v.Kind == jsontree.Bool
	case kindInt, kindLong:
		_, err := strconv.ParseInt(v.Text, 10, n.bits())
		return v.Kind == jsontree.Number && err == nil
	case kindFloat, kindDouble:
		_, special := specialFloat(v)
		return v.Kind == jsontree.Number || special
	case kindArray:
		return v.Kind == jsontree.Array && c.allFit(n.element, v.Items, depth)
	case kindMap:
		return v.Kind == jsontree.Object && c.allFit(n.element, v.Items, depth)
	case kindUnion:
		return slices.ContainsFunc(n.branches, func(branch *node) bool { return c.fits(branch, v, depth) })
	case kindRecord:
		return v.Kind == jsontree.Object && c.fieldsFit(n, v, depth)
	default:
		return v.Kind == jsontree.String
	}
}

func (c *defaultCheck) allFit(n *node, values []jsontree.Value, depth int) bool {
	for i := range values {
		if !c.fits(n, &values[i], depth+1) {
			return false
		}
	}
	return true
}

func (c *defaultCheck) fieldsFit(record *node, object *jsontree.Value, depth int) bool {
	if !c.budget.Spend(len(record.fields) + len(object.Items)) {
		return false
	}
	values, _ := record.fieldValues(object)
	for i, f := range record.fields {
		if values[i] == nil {
			values[i] = f.defaultValue
		}
		if !c.fits(f.typ, values[i], depth+1) {
			return false
		}
	}
	return true
}

// fieldValues returns the object's value for each field of the record, or nil where it has none. It
// also returns a member that is no field, if there is one.
func (n *node) fieldValues(object *jsontree.Value) (values []*jsontree.Value, unknown *jsontree.Value) {
	values = make([]*jsontree.Value, len(n.fields))
	for i := range object.Items {
		member := &object.Items[i]
		if position, known := n.positions[member.Key]; known {
			values[position] = member
		} else if unknown == nil {
			unknown = member
		}
	}
	return values, unknown
}

// bits returns the width of a number type.
func (n *node) bits() int {
	if n.kind == kindInt || n.kind == kindFloat {
		return 32
	}
	return 64
}
