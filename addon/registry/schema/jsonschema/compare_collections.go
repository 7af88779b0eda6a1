package jsonschema

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// A content model says what an object may have besides its declared properties, or an array after
// its tuple. It is open if that may be anything, closed if nothing, and otherwise partially open.
// A declaration added to an open model is a restriction, since old data may have had anything there.

func (c comparer) isAnything(n *node) bool { return c.shapeOf(n).kind == shapeAnything }
func (c comparer) isNothing(n *node) bool  { return c.shapeOf(n).kind == shapeNothing }

// lenientKinds are the differences that the policy LENIENT accepts.
var lenientKinds = []string{
	"ADDITIONAL_PROPERTIES_NARROWED", "ADDITIONAL_PROPERTIES_REMOVED", "UNEVALUATED_PROPERTIES_NARROWED", "UNEVALUATED_PROPERTIES_REMOVED",
	"OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", "REQUIRED_PROPERTY_WITH_DEFAULT_ADDED_TO_OPEN_CONTENT_MODEL",
	"PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL",
	"PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", "PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
}

// Report records a difference, unless the policy accepts it.
func (c comparer) Report(kind, format string, args ...any) {
	if !c.lenient || !slices.Contains(lenientKinds, kind) {
		c.Walk.Report(kind, format, args...)
	}
}

// otherItems and otherProperties return the schema for what a content model does not declare, or nil.
func (n *node) otherItems() *node { return cmp.Or(n.afterTuple, n.unevaluatedItems) }
func (n *node) otherProperties() *node {
	return cmp.Or(n.additionalProperties, n.unevaluatedProperties)
}

// compareRest compares one of the keywords for additional or unevaluated properties or items.
func (c comparer) compareRest(noun string, reader, writer *node) {
	kind := strings.ToUpper(strings.ReplaceAll(noun, " ", "_"))
	switch {
	case c.isAnything(reader) || c.isNothing(writer):
	case c.isNothing(reader):
		c.Report(kind+"_REMOVED", "%s are allowed in {writer} but not in {reader}", noun)
	case c.isAnything(writer):
		c.Report(kind+"_NARROWED", "%s may be anything in {writer}, but must match a schema in {reader}", noun)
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
	})
	c.compareRest("additional items", r.afterTuple, w.afterTuple)
	if r.afterTuple == nil && r.items == nil { // either one leaves no item unevaluated
		c.compareRest("unevaluated items", r.unevaluatedItems, cmp.Or(w.items, w.otherItems()))
	}
	for i := 0; i < max(len(r.tuple), len(w.tuple)) && c.Spend(1); i++ {
		c.In("["+strconv.Itoa(i)+"]", func() {
			switch {
			case i >= len(r.tuple):
				c.compareRemoved("item", "ITEM", r.otherItems(), w.tuple[i])
			case i < len(w.tuple):
				c.compareNodes(r.tuple[i], w.tuple[i])
			case !c.isAnything(w.otherItems()):
				c.compareAdded("item", "ITEM", r.tuple[i], w.otherItems())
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
	c.compareRest("additional properties", r.additionalProperties, w.additionalProperties)
	if r.additionalProperties == nil && !c.isAnything(r.unevaluatedProperties) {
		c.compareRest("unevaluated properties", r.unevaluatedProperties, w.otherProperties())
		c.compareEvaluated(r, w)
	}
	c.compareOptional("propertyNames", r.propertyNames, w.propertyNames)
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

// compareEvaluated looks for properties that the writer declares in a part, such as one of "allOf", and
// that the reader leaves to "unevaluatedProperties". The parts themselves are open, so their own
// comparison misses that.
func (c comparer) compareEvaluated(r, w *node) {
	readers := c.inPlace(r)
	for _, part := range c.inPlace(w)[1:] {
		for _, name := range part.propertyOrder {
			evaluates := func(n *node) bool {
				other := c.undeclared(n, name)
				return n.properties[name] != nil || other != nil && other != r.unevaluatedProperties
			}
			if c.Spend(len(readers)) && !slices.ContainsFunc(readers, evaluates) {
				c.In(name, func() { c.compareRemoved("property", "PROPERTY", r.unevaluatedProperties, part.properties[name]) })
			}
		}
	}
}

// inPlace returns a node, followed by the subschemas that apply to the same value.
func (c comparer) inPlace(root *node) []*node {
	nodes, seen := []*node{root}, map[*node]bool{root: true, nil: true}
	for i := 0; i < len(nodes); i++ {
		n := nodes[i]
		parts := slices.Concat(n.allOf, n.anyOf, n.oneOf, []*node{n.ref, n.condition, n.then, n.otherwise})
		for _, d := range n.dependencies {
			parts = append(parts, d.schema)
		}
		for _, part := range parts {
			if c.Spend(1) && !seen[part] {
				seen[part] = true
				nodes = append(nodes, part)
			}
		}
	}
	return nodes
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
		matched, err := p.pattern.matches(name, c.Spend)
		if err != nil {
			c.Abort(err)
		}
		if matched || !c.Spend(0) {
			return p.schema
		}
	}
	return object.otherProperties()
}

func (c comparer) compareNewProperty(property *node, required bool, writer *node, name string) {
	const advice = `; with "additionalProperties": false, an object can gain properties`
	needsValue := required && !suppliesDefault(property)
	switch isOpen := writer.patternProperties == nil && c.isAnything(writer.otherProperties()); {
	case isOpen && needsValue:
		c.Report("REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", "the property is required and has no default in {reader}, and is not declared in {writer}")
	case isOpen && c.isAnything(property):
	case isOpen && required:
		c.Report("REQUIRED_PROPERTY_WITH_DEFAULT_ADDED_TO_OPEN_CONTENT_MODEL", "the property is declared only in {reader}, and {writer} allows any value for it"+advice)
	case isOpen:
		c.Report("OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", "the property is declared only in {reader}, and {writer} allows any value for it"+advice)
	default:
		if rest := c.undeclared(writer, name); !c.isAnything(rest) {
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
