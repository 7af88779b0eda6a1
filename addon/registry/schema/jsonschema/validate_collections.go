package jsonschema

import (
	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/jsontree"
)

// checkItem validates element or member i of a value against n, unless n is nil.
func (v *validator) checkItem(n *node, value *jsontree.Value, i int, seen evaluated) error {
	if n == nil {
		return nil
	}
	seen.mark(i)
	err := v.check(n, &value.Items[i], nil)
	switch {
	case err == nil || v.trials > 0 || v.exceeded != nil:
		return err
	case value.Kind == jsontree.Array:
		return schema.InElement(i, err)
	case n.never:
		return schema.InField(value.Items[i].Key, v.mismatch("the schema does not allow this property"))
	default:
		return schema.InField(value.Items[i].Key, err)
	}
}

func (v *validator) checkUnevaluated(n *node, value *jsontree.Value, seen evaluated) error {
	for i, marked := range seen {
		if !marked {
			if err := v.checkItem(n, value, i, seen); err != nil {
				return err
			}
		}
	}
	return nil
}

// elementSchema returns the schema of element i, or nil.
func (n *node) elementSchema(i int) *node {
	switch {
	case n.tuple == nil:
		return n.items
	case i < len(n.tuple):
		return n.tuple[i]
	default:
		return n.afterTuple
	}
}

func (v *validator) checkArray(n *node, array *jsontree.Value, seen evaluated) error {
	if err := v.checkCount("elements", len(array.Items), n.minItems, n.maxItems); err != nil {
		return err
	}
	for i := 0; i < len(array.Items) && n.elementSchema(i) != nil; i++ {
		if err := v.checkItem(n.elementSchema(i), array, i, seen); err != nil {
			return err
		}
	}
	if n.uniqueItems {
		if err := v.checkUnique(array); err != nil {
			return err
		}
	}
	if n.contains != nil {
		if err := v.checkContains(n, array, seen); err != nil {
			return err
		}
	}
	return v.checkUnevaluated(n.unevaluatedItems, array, seen)
}

func (v *validator) checkUnique(array *jsontree.Value) error {
	places := map[string]int{}
	for i := range array.Items {
		id := v.identity(&array.Items[i])
		if !v.spend(2 + len(id)/bytesPerStep) {
			return v.exceeded
		}
		if first, repeated := places[id]; repeated {
			return v.mismatch("the elements %d and %d are equal", first, i)
		}
		places[id] = i
	}
	return nil
}

func (v *validator) checkContains(n *node, array *jsontree.Value, seen evaluated) error {
	if n.resource.draft < draft2020 {
		seen = nil // "contains" evaluates elements only since 2020-12
	}
	matches := 0
	for i := 0; i < len(array.Items) && v.exceeded == nil; i++ {
		if v.passes(n.contains, &array.Items[i], nil) {
			matches++
			seen.mark(i)
		}
	}
	least := n.minContains
	if least == absent {
		least = 1
	}
	return v.checkCount(`elements that match "contains"`, matches, least, n.maxContains)
}

func (v *validator) checkObject(n *node, object *jsontree.Value, seen evaluated) error {
	if !n.constrainsObjects() {
		return nil
	}
	has := v.propertiesOf(object)
	if err := v.checkCount("properties", len(has), n.minProperties, n.maxProperties); err != nil {
		return err
	}
	if err := v.checkPresent(n.required, has); err != nil {
		return err
	}
	for i := range object.Items {
		if err := v.checkMember(n, object, i, seen); err != nil {
			return err
		}
	}
	for _, d := range n.dependencies {
		if !v.spend(1 + len(d.property)/bytesPerStep) {
			return v.exceeded
		}
		if !has[d.property] {
			continue
		}
		if err := v.checkPresent(d.required, has); err != nil {
			return err
		}
		if d.schema != nil {
			if err := v.check(d.schema, object, seen); err != nil {
				return err
			}
		}
	}
	return v.checkUnevaluated(n.unevaluatedProperties, object, seen)
}

func (v *validator) propertiesOf(object *jsontree.Value) map[string]bool {
	has := make(map[string]bool, len(object.Items))
	for i := range object.Items {
		v.spend(1 + len(object.Items[i].Key)/bytesPerStep)
		has[object.Items[i].Key] = true
	}
	return has
}

func (v *validator) checkPresent(required []string, has map[string]bool) error {
	for _, name := range required {
		switch {
		case !v.spend(1 + len(name)/bytesPerStep):
			return v.exceeded
		case has[name]:
		case v.trials > 0:
			return errNoMatch
		default:
			return schema.InField(name, v.mismatch("the required property is missing"))
		}
	}
	return nil
}

func (v *validator) checkMember(n *node, object *jsontree.Value, i int, seen evaluated) error {
	key := object.Items[i].Key
	if n.propertyNames != nil {
		name := &jsontree.Value{Kind: jsontree.String, Text: key}
		if !v.passes(n.propertyNames, name, nil) {
			return v.mismatch(`the name %s does not match "propertyNames"`, described{name})
		}
	}
	declared := n.properties[key]
	if err := v.checkItem(declared, object, i, seen); err != nil {
		return err
	}
	covered := declared != nil
	for _, p := range n.patternProperties {
		if v.matches(p.pattern, key) {
			covered = true
			if err := v.checkItem(p.schema, object, i, seen); err != nil {
				return err
			}
		}
	}
	if covered || v.exceeded != nil {
		return v.exceeded
	}
	return v.checkItem(n.additionalProperties, object, i, seen)
}
