package jsonschema

import (
	"slices"
	"strconv"
)

// A content model says what an object may have besides its declared properties, or an array after
// its tuple. It is open if that may be anything, closed if nothing, and otherwise partially open.
// A declaration added to an open model is a restriction, since old data may have had anything there.

func (c comparer) isAnything(n *node) bool { return c.shapeOf(n).kind == shapeAnything }
func (c comparer) isNothing(n *node) bool  { return c.shapeOf(n).kind == shapeNothing }

// compareRest compares "additionalProperties" or "additionalItems".
func (c comparer) compareRest(noun, kind string, reader, writer *node) {
	switch {
	case c.isAnything(reader) || c.isNothing(writer):
	case c.isNothing(reader):
		c.Report("ADDITIONAL_"+kind+"_REMOVED", "additional %s are allowed in {writer} but not in {reader}", noun)
	case c.isAnything(writer):
		c.Report("ADDITIONAL_"+kind+"_NARROWED", "additional %s may be anything in {writer}, but must match a schema in {reader}", noun)
	default:
		c.In("*", func() { c.compareNodes(reader, writer) })
	}
}

// compareRemoved compares a declaration that only the writer has with the reader's rest.
func (c comparer) compareRemoved(noun, kind string, rest, declared *node) {
	switch {
	case c.isNothing(declared):
	case c.isNothing(rest):
		c.Report(kind+"_REMOVED_FROM_CLOSED_CONTENT_MODEL", "the %s is in {writer}, and {reader} does not allow it", noun)
	case !c.compareNodes(rest, declared):
		c.Report(kind+"_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
			"the %s is declared only in {writer}, and does not fit what {reader} allows in its place", noun)
	}
}

// compareAdded compares a declaration that only the reader has with the writer's rest.
func (c comparer) compareAdded(noun, kind string, declared, rest *node) {
	if !c.compareNodes(declared, rest) {
		c.Report(kind+"_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
			"the %s is declared only in {reader}, and accepts less than {writer} allows in its place", noun)
	}
}

func (c comparer) compareArrays(r, w *node) {
	c.compareCounts("Items", "ITEMS", r.minItems, w.minItems, r.maxItems, w.maxItems)
	c.compareCounts("Contains", "CONTAINS", r.minContains, w.minContains, r.maxContains, w.maxContains)
	if r.uniqueItems && !w.uniqueItems {
		c.reportAdded("UNIQUE_ITEMS_ADDED", "uniqueItems")
	}
	c.In("[]", func() {
		c.compareOptional("items", r.items, w.items)
		c.compareOptional("contains", r.contains, w.contains)
		c.compareOptional("unevaluatedItems", r.unevaluatedItems, w.unevaluatedItems)
	})
	c.compareRest("items", "ITEMS", r.afterTuple, w.afterTuple)
	for i := 0; i < max(len(r.tuple), len(w.tuple)) && c.Spend(1); i++ {
		c.In("["+strconv.Itoa(i)+"]", func() {
			switch {
			case i >= len(r.tuple):
				c.compareRemoved("item", "ITEM", r.afterTuple, w.tuple[i])
			case i < len(w.tuple):
				c.compareNodes(r.tuple[i], w.tuple[i])
			case !c.isAnything(w.afterTuple):
				c.compareAdded("item", "ITEM", r.tuple[i], w.afterTuple)
			case !c.isAnything(r.tuple[i]):
				c.Report("ITEM_ADDED_TO_OPEN_CONTENT_MODEL", "the item has a schema in {reader}, and {writer} has none for this position")
			}
		})
	}
}

func (c comparer) compareObjects(r, w *node) {
	if !c.Spend(len(r.properties) + len(w.properties) + len(r.required) + len(w.required) + len(r.patternProperties)*len(w.patternProperties)) {
		return
	}
	c.compareCounts("Properties", "PROPERTIES", r.minProperties, w.minProperties, r.maxProperties, w.maxProperties)
	c.compareRest("properties", "PROPERTIES", r.additionalProperties, w.additionalProperties)
	c.compareOptional("propertyNames", r.propertyNames, w.propertyNames)
	c.compareOptional("unevaluatedProperties", r.unevaluatedProperties, w.unevaluatedProperties)
	for _, read := range r.patternProperties {
		for _, written := range w.patternProperties {
			if read.pattern.text == written.pattern.text {
				c.In("/"+read.pattern.text+"/", func() { c.compareNodes(read.schema, written.schema) })
			}
		}
	}
	for _, name := range w.propertyOrder {
		c.In(name, func() {
			if r.properties[name] != nil {
				c.compareNodes(r.properties[name], w.properties[name])
			} else {
				c.compareRemoved("property", "PROPERTY", c.undeclared(r, name), w.properties[name])
			}
		})
	}
	required, wasRequired := setOf(r.required), setOf(w.required)
	isNew := func(name string) bool { return r.properties[name] != nil && w.properties[name] == nil }
	for _, name := range r.propertyOrder {
		if isNew(name) {
			c.In(name, func() { c.compareNewProperty(r.properties[name], required[name], w, name) })
		}
	}
	for _, name := range r.required {
		if !wasRequired[name] && !isNew(name) && !suppliesDefault(r.properties[name]) {
			c.In(name, func() {
				c.Report("REQUIRED_ATTRIBUTE_ADDED", "the property is required and has no default in {reader}, but is optional in {writer}")
			})
		}
	}
	c.compareDependencies(r, w)
}

func setOf(names []string) map[string]bool {
	set := make(map[string]bool, len(names))
	for _, name := range names {
		set[name] = true
	}
	return set
}

func suppliesDefault(n *node) bool { return n != nil && (n.hasDefault || suppliesDefault(n.ref)) }

// undeclared returns the schema that an object has for a property that it does not declare, or nil.
func (c comparer) undeclared(object *node, name string) *node {
	for _, p := range object.patternProperties {
		if !c.Spend(p.pattern.steps(name)) {
			return nil
		}
		matched, err := p.pattern.matches(name)
		if err != nil {
			c.Abort(err)
		}
		if matched {
			return p.schema
		}
	}
	return object.additionalProperties
}

func (c comparer) compareNewProperty(property *node, required bool, writer *node, name string) {
	const advice = `; with "additionalProperties": false, an object can gain properties`
	needsValue := required && !suppliesDefault(property)
	switch isOpen := writer.patternProperties == nil && c.isAnything(writer.additionalProperties); {
	case isOpen && needsValue:
		c.Report("REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", "the property is required and has no default in {reader}, and is not declared in {writer}")
	case isOpen && (c.lenient || c.isAnything(property)):
	case isOpen && required:
		c.Report("REQUIRED_PROPERTY_WITH_DEFAULT_ADDED_TO_OPEN_CONTENT_MODEL", "the property is declared only in {reader}, and {writer} allows any value for it"+advice)
	case isOpen:
		c.Report("OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", "the property is declared only in {reader}, and {writer} allows any value for it"+advice)
	default:
		if rest := c.undeclared(writer, name); rest != nil {
			c.compareAdded("property", "PROPERTY", property, rest)
		}
		if needsValue {
			c.Report("REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL", "the property is required and has no default in {reader}, and is not declared in {writer}")
		}
	}
}

func (c comparer) compareDependencies(r, w *node) {
	for _, read := range r.dependencies {
		if !c.Spend(len(w.dependencies) + len(read.required)) {
			return
		}
		i := slices.IndexFunc(w.dependencies, func(d dependency) bool {
			return d.property == read.property && (d.schema == nil) == (read.schema == nil)
		})
		c.In(read.property, func() {
			switch {
			case i < 0 && read.schema != nil:
				c.Report("DEPENDENCY_SCHEMA_ADDED", "the property has a dependent schema in {reader} but not in {writer}")
			case i < 0:
				c.Report("DEPENDENCY_ARRAY_ADDED", "the property requires others in {reader} but not in {writer}")
			case read.schema != nil:
				c.compareNodes(read.schema, w.dependencies[i].schema)
			case c.Spend(len(w.dependencies[i].required)):
				c.compareDependents(read.required, w.dependencies[i].required)
			}
		})
	}
}

func (c comparer) compareDependents(reader, writer []string) {
	inReader, inWriter := setOf(reader), setOf(writer)
	added := slices.IndexFunc(reader, func(name string) bool { return !inWriter[name] })
	if added < 0 {
		return
	}
	kind := "DEPENDENCY_ARRAY_EXTENDED"
	if slices.ContainsFunc(writer, func(name string) bool { return !inReader[name] }) {
		kind = "DEPENDENCY_ARRAY_CHANGED"
	}
	c.Report(kind, "the property requires %q in {reader} but not in {writer}", reader[added])
}
