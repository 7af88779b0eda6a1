package jsonschema

import (
	"fmt"
	"slices"
	"strings"

	"sluice/addon/registry/schema"
)

// Reads implements schema.Schema with the rules of Confluent's registry. The comparison is
// structural: a keyword may be loosened but not tightened, and a schema that is rewritten with other
// keywords can be refused although it means the same.
func (s *Schema) Reads(writer schema.Schema, rules schema.Rules) ([]schema.Difference, error) {
	other, ok := writer.(*Schema)
	if !ok {
		return nil, fmt.Errorf("cannot compare a JSON Schema with a schema of type %s", writer.Type())
	}
	c := comparer{schema.NewWalk[shape](rules), rules.Lenient, map[*node]shape{}, map[*node]string{}}
	c.compareNodes(s.root, other.root)
	return c.Result()
}

type comparer struct {
	*schema.Walk[shape]
	lenient    bool
	shapes     map[*node]shape  // caches shapeOf
	identities map[*node]string // caches the identity of a node's source
}

func (c comparer) shapeOf(n *node) shape {
	s, known := c.shapes[n]
	if !known {
		s = shapeOf(n)
		c.shapes[n] = s
	}
	return s
}

func (c comparer) compareNodes(reader, writer *node) bool {
	return c.compare(c.shapeOf(reader), c.shapeOf(writer))
}

func (c comparer) reads(reader, writer shape) bool {
	return c.Try(func() { c.compare(reader, writer) })
}

func (c comparer) compare(reader, writer shape) bool {
	if reader.kind == shapeAnything || writer.kind == shapeNothing {
		return true
	}
	return c.Visit(reader, writer, func() {
		r, w := c.combinationOf(reader), c.combinationOf(writer)
		switch {
		case r.criterion != "" && w.criterion != "":
			c.compareCombinations(r, w)
		case len(w.parts) == 1:
			if !c.reads(reader, w.parts[0]) {
				c.reportUnmatched("TYPE_CHANGED", reader, []shape{reader}, w.parts[0])
			}
		case len(r.parts) == 1 || r.criterion == shapeAnyOf || r.criterion == shapeOneOf:
			if !slices.ContainsFunc(r.parts, func(part shape) bool { return c.reads(part, writer) }) {
				c.reportUnmatched("TYPE_CHANGED", reader, r.parts, writer)
			}
		case w.criterion == shapeAllOf && slices.ContainsFunc(w.parts, func(part shape) bool { return c.reads(reader, part) }):
		case reader.family() != writer.family() || reader.kind == shapeConst && writer.kind == shapeEnum:
			c.reportType("TYPE_CHANGED", reader, writer)
		default:
			c.compareKeywords(reader, writer)
		}
	})
}

func (c comparer) reportType(kind string, reader, writer shape) {
	c.Report(kind, "the type is %s in {reader} and %s in {writer}", reader, writer)
}

// reportUnmatched reports that no part of the reader reads writer. If one part is of the same kind,
// the description is its difference, which names the field.
func (c comparer) reportUnmatched(kind string, reader shape, parts []shape, writer shape) {
	similar := slices.DeleteFunc(slices.Clone(parts), func(part shape) bool { return part.family() != writer.family() })
	if len(similar) != 1 || !c.ReportCause(kind, func() { c.compare(similar[0], writer) }) {
		c.Report(kind, "no part of the type %s in {reader} matches the type %s in {writer}", reader, writer)
	}
}

type combination struct {
	shape
	criterion string // empty if the shape is no combination
	parts     []shape
}

func (c comparer) combinationOf(s shape) combination {
	criterion, parts := s.combination(c.shapeOf)
	c.Spend(len(parts))
	if s.kind == shapeAllOf || s.kind == shapeAnyOf { // there a repeated part changes nothing
		parts = c.distinct(parts)
	}
	return combination{s, criterion, parts}
}

// distinct removes the parts that are written like an earlier one.
func (c comparer) distinct(parts []shape) []shape {
	type spelling struct {
		resource *resource
		text     string
	}
	seen := map[spelling]bool{}
	return slices.DeleteFunc(parts, func(part shape) bool {
		if _, known := c.identities[part.node]; !known && c.Spend(1) {
			c.identities[part.node] = identity(part.source)
			c.Spend(len(c.identities[part.node]) / bytesPerStep)
		}
		key := spelling{part.resource, c.identities[part.node]}
		repeated := seen[key]
		seen[key] = true
		return repeated
	})
}

func (c comparer) compareCombinations(r, w combination) {
	// With one part, the criterion makes no difference.
	switch {
	case r.criterion == w.criterion, r.criterion == shapeAnyOf:
	case len(w.parts) == 1 && (len(r.parts) == 1 || r.criterion == shapeOneOf):
	case len(r.parts) == 1 && w.criterion == shapeAllOf:
	default:
		c.reportType("COMBINED_TYPE_CHANGED", r.shape, w.shape)
		return
	}
	switch {
	case len(r.parts) > len(w.parts) && r.criterion == shapeAllOf:
		c.Report("PRODUCT_TYPE_EXTENDED", "a value must meet %d conditions in {reader} and only %d in {writer}", len(r.parts), len(w.parts))
	case len(r.parts) < len(w.parts) && w.criterion != shapeAllOf:
		c.Report("SUM_TYPE_NARROWED", "the type has %d alternatives in {writer} and only %d in {reader}", len(w.parts), len(r.parts))
	}
	unmatched := c.match(r.parts, w.parts)
	if len(w.parts)-len(unmatched) < min(len(r.parts), len(w.parts)) {
		c.reportUnmatched("COMBINED_TYPE_SUBSCHEMAS_CHANGED", r.shape, r.parts, unmatched[0])
	}
}

// match gives as many writers as possible a reader of their own, by augmenting paths, and returns
// the other writers.
func (c comparer) match(readers, writers []shape) (unmatched []shape) {
	partners := map[int]int{} // the writer of each reader that has one
	var assign func(w int, tried map[int]bool) bool
	assign = func(w int, tried map[int]bool) bool {
		// Starting at the writer's own position makes an unchanged list linear.
		for offset := 0; offset < len(readers) && c.Spend(1); offset++ {
			r := (w + offset) % len(readers)
			if tried[r] || !c.reads(readers[r], writers[w]) {
				continue
			}
			tried[r] = true
			if rival, taken := partners[r]; !taken || assign(rival, tried) {
				partners[r] = w
				return true
			}
		}
		return false
	}
	for w, writer := range writers {
		if !assign(w, map[int]bool{}) {
			unmatched = append(unmatched, writer)
		}
	}
	return unmatched
}

// compareKeywords compares two shapes of one family.
func (c comparer) compareKeywords(reader, writer shape) {
	r, w := reader.node, writer.node
	switch reader.family() {
	case "string":
		c.compareCounts("Length", "LENGTH", r.minLength, w.minLength, r.maxLength, w.maxLength)
		c.comparePatterns(r.pattern, w.pattern)
	case "number":
		c.compareNumbers(r, w)
		if reader.kind == "integer" && writer.kind == "number" {
			c.reportType("TYPE_NARROWED", reader, writer)
		}
	case "array":
		c.compareArrays(r, w)
	case "object":
		c.compareObjects(r, w)
	case shapeEnum:
		c.compareValues(reader.values(), writer.values())
	case shapeNot:
		if !c.reads(c.shapeOf(w.not), c.shapeOf(r.not)) {
			c.Report("NOT_TYPE_EXTENDED", `"not" excludes more in {reader} than in {writer}`)
		}
	case shapeCondition:
		if rIf, wIf := c.shapeOf(r.condition), c.shapeOf(w.condition); !c.reads(rIf, wIf) || !c.reads(wIf, rIf) {
			c.Report("TYPE_CHANGED", `the condition of "if" differs between {reader} and {writer}`)
		}
		c.compareOptional("then", r.then, w.then)
		c.compareOptional("else", r.otherwise, w.otherwise)
	}
}

// compareOptional compares the schemas of a keyword that either side may lack.
func (c comparer) compareOptional(keyword string, reader, writer *node) {
	if writer == nil && c.shapeOf(reader).kind != shapeAnything {
		c.reportAdded("SCHEMA_ADDED", keyword)
		return
	}
	c.compareNodes(reader, writer)
}

func (c comparer) reportAdded(kind, keyword string) {
	c.Report(kind, "%q is in {reader} but not in {writer}", keyword)
}

func (c comparer) reportChanged(kind, keyword string, reader, writer any) {
	c.Report(kind, "%q is %v in {reader} and %v in {writer}", keyword, reader, writer)
}

// compareCounts compares the keywords minNOUN and maxNOUN.
func (c comparer) compareCounts(noun, kind string, readerMin, writerMin, readerMax, writerMax int) {
	switch {
	case readerMin > 0 && writerMin == absent:
		c.reportAdded("MIN_"+kind+"_ADDED", "min"+noun)
	case readerMin > max(writerMin, 0):
		c.reportChanged("MIN_"+kind+"_INCREASED", "min"+noun, readerMin, writerMin)
	}
	switch {
	case readerMax == absent:
	case writerMax == absent:
		c.reportAdded("MAX_"+kind+"_ADDED", "max"+noun)
	case readerMax < writerMax:
		c.reportChanged("MAX_"+kind+"_DECREASED", "max"+noun, readerMax, writerMax)
	}
}

func (c comparer) comparePatterns(reader, writer *pattern) {
	switch {
	case reader == nil:
	case writer == nil:
		c.reportAdded("PATTERN_ADDED", "pattern")
	case c.Spend(len(reader.text)/bytesPerStep) && reader.text != writer.text:
		c.reportChanged("PATTERN_CHANGED", "pattern", reader.text, writer.text)
	}
}

func (c comparer) compareNumbers(r, w *node) {
	for _, bound := range []struct {
		keyword, kind  string
		reader, writer *number
	}{
		{"minimum", "MINIMUM", r.minimum, w.minimum},
		{"maximum", "MAXIMUM", r.maximum, w.maximum},
		{"exclusiveMinimum", "EXCLUSIVE_MINIMUM", r.exclusiveMinimum, w.exclusiveMinimum},
		{"exclusiveMaximum", "EXCLUSIVE_MAXIMUM", r.exclusiveMaximum, w.exclusiveMaximum},
	} {
		switch isLower := strings.HasSuffix(bound.kind, "MINIMUM"); {
		case bound.reader == nil || !c.Spend(len(bound.reader.digits)/bytesPerStep):
		case bound.writer == nil:
			c.reportAdded(bound.kind+"_ADDED", bound.keyword)
		case isLower && bound.reader.compare(*bound.writer) > 0:
			c.reportChanged(bound.kind+"_INCREASED", bound.keyword, bound.reader, bound.writer)
		case !isLower && bound.reader.compare(*bound.writer) < 0:
			c.reportChanged(bound.kind+"_DECREASED", bound.keyword, bound.reader, bound.writer)
		}
	}
	switch reader, writer := r.multipleOf, w.multipleOf; {
	case reader == nil:
	case writer == nil:
		c.reportAdded("MULTIPLE_OF_ADDED", "multipleOf")
	case !c.Spend(writer.divisionSteps(*reader)) || writer.isMultipleOf(*reader):
	case reader.isMultipleOf(*writer):
		c.reportChanged("MULTIPLE_OF_EXPANDED", "multipleOf", reader, writer)
	default:
		c.reportChanged("MULTIPLE_OF_CHANGED", "multipleOf", reader, writer)
	}
}

func (c comparer) compareValues(reader, writer *valueSet) {
	if !c.Spend(reader.steps + writer.steps) {
		return
	}
	if lost := writer.missingFrom(reader); lost != nil {
		kind := "ENUM_ARRAY_CHANGED"
		if reader.missingFrom(writer) == nil {
			kind = "ENUM_ARRAY_NARROWED"
		}
		c.Report(kind, "%s is allowed in {writer} but not in {reader}", described{lost})
	}
}
