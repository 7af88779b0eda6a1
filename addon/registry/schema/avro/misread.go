package avro

import (
	"cmp"
	"fmt"
	"slices"

	"sluice/addon/registry/schema"
)

// Misreads returns how s would change the meaning of data that writer has encoded, or "". Unlike Reads, it
// is for a reader that lacks the writer's schema, and so resolves nothing: the layout must be the same.
func (s *Schema) Misreads(writer *Schema) string {
	return layouts{}.compare(s.root, writer.root, "the data")
}

// layouts has the pairs of records whose comparison has begun, since types can be recursive.
type layouts map[[2]*node]bool

func (seen layouts) compare(reader, writer *node, where string) string {
	ours, theirs := reader.logical, writer.logical
	widened := writer.kind == kindInt && reader.kind == kindLong // both have one encoding
	switch {
	case reader.kind != writer.kind && !widened:
		return fmt.Sprintf("%s changes from %s to %s", where, writer, reader)
	case ours.layout != theirs.layout, ours.unit != theirs.unit, ours.scale != theirs.scale, ours.isUUID != theirs.isUUID,
		ours.precision < theirs.precision, theirs.precision == 0 && ours.precision > 0:
		return where + " changes its logical type"
	case reader.size != writer.size:
		return fmt.Sprintf("%s changes its size from %d to %d", where, writer.size, reader.size)
	case len(reader.symbols) < len(writer.symbols) || !slices.Equal(reader.symbols[:len(writer.symbols)], writer.symbols):
		return where + " loses or moves a symbol"
	case writer.element != nil:
		return seen.compare(reader.element, writer.element, where)
	case writer.kind == kindUnion:
		return seen.compareBranches(reader, writer, where)
	case writer.kind == kindRecord && !seen[[2]*node{reader, writer}]:
		seen[[2]*node{reader, writer}] = true
		return seen.compareFields(reader, writer)
	}
	return ""
}

func (seen layouts) compareBranches(reader, writer *node, where string) string {
	for i, old := range writer.branches {
		// A branch's name is part of the data, unless it is the only one besides null.
		if i >= len(reader.branches) || !writer.isOptional() && reader.branches[i].label() != old.label() {
			return fmt.Sprintf("%s loses or moves the branch %s", where, old)
		}
		if change := seen.compare(reader.branches[i], old, where); change != "" {
			return change
		}
	}
	return ""
}

func (seen layouts) compareFields(reader, writer *node) (change string) {
	for i, old := range writer.fields {
		where := "the field " + schema.Abbreviate(old.name)
		if i >= len(reader.fields) {
			return where + " is removed"
		}
		f := reader.fields[i]
		if _, moved := reader.positions[old.name]; f.name != old.name && (moved || !slices.Contains(f.aliases, old.name)) {
			return fmt.Sprintf("%s would be read as %s", where, schema.Abbreviate(f.name))
		}
		change = cmp.Or(change, seen.compare(f.typ, old.typ, where))
	}
	if change == "" && len(reader.fields) > len(writer.fields) { // a default does not help: the data just ends
		return "the data lacks the field " + schema.Abbreviate(reader.fields[len(writer.fields)].name)
	}
	return change
}
