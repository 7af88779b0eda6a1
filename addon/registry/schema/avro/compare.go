package avro

import (
	"fmt"
	"slices"
	"strings"

	"sluice/addon/registry/schema"
)

// Reads implements schema.Schema with the specification's rules of schema resolution. As in Java,
// names are compared without their namespaces, and logical types play no part, except for a decimal's scale.
func (s *Schema) Reads(writer schema.Schema, rules schema.Rules) ([]schema.Difference, error) {
	other, ok := writer.(*Schema)
	if !ok {
		return nil, fmt.Errorf("cannot compare an Avro schema with one of type %s", writer.Type())
	}
	c := comparer{schema.NewWalk[*node](rules), rules.Lenient}
	c.compare(s.root, other.root)
	return c.Result()
}

type comparer struct {
	*schema.Walk[*node]
	lenient bool
}

func (c comparer) compare(reader, writer *node) {
	c.Visit(reader, writer, func() {
		switch {
		case writer.kind == kindUnion:
			for _, branch := range writer.branches {
				c.compare(reader, branch)
			}
		case reader.kind == kindUnion:
			c.compareBranches(reader, writer)
		case reader.kind == writer.kind:
			c.compareSameKind(reader, writer)
		case !promotes(writer.kind, reader.kind):
			info := fmt.Sprintf("reader type: %s not compatible with writer type: %s", reader.kind.upper(), writer.kind.upper())
			c.ReportInfo("TYPE_MISMATCH", info, "the type %s in {reader} cannot read the type %s in {writer}", reader, writer)
		}
	})
}

func (k kind) upper() string { return strings.ToUpper(k.String()) }

func promotes(from, to kind) bool {
	switch from {
	case kindInt, kindLong, kindFloat:
		return to > from && to <= kindDouble
	case kindString, kindBytes:
		return to == kindString || to == kindBytes
	default:
		return false
	}
}

// compareBranches looks for a branch of the reader's union that reads the writer's type.
func (c comparer) compareBranches(union, writer *node) {
	reads := func(branch *node) bool { return c.Try(func() { c.compare(branch, writer) }) }
	// The branch of the same name comes first, which keeps large unions linear.
	position, hasNamesake := union.positions[writer.label()]
	if hasNamesake && reads(union.branches[position]) {
		return
	}
	for _, branch := range union.branches {
		if !c.Spend(1 + len(branch.aliases)) {
			return
		}
		if (!branch.kind.isNamed() || branch.answersTo(writer.name)) && reads(branch) {
			return
		}
	}
	const kind = "MISSING_UNION_BRANCH"
	info := "reader union lacking writer type: " + writer.kind.upper()
	c.ReportInfo(kind, info, "no branch of the union in {reader} can read the type %s in {writer}", writer)
	if hasNamesake {
		c.compare(union.branches[position], writer) // names the field that is the cause
	}
}

func (n *node) answersTo(other name) bool {
	return n.name.short == other.short || slices.Contains(n.aliases, other)
}

func (c comparer) compareSameKind(reader, writer *node) {
	if !c.Spend(len(reader.aliases) + len(reader.fields) + len(writer.symbols)) {
		return
	}
	if reader.kind.isNamed() && !reader.answersTo(writer.name) {
		c.ReportInfo("NAME_MISMATCH", "expected: "+writer.label(),
			"%s in {reader} has neither the name of %s in {writer} nor an alias for it", reader, writer)
	}
	// A decimal is stored without its scale, so a reader with another one is off by a power of ten.
	if ours, theirs := reader.logical, writer.logical; ours.precision > 0 && theirs.precision > 0 && ours.scale != theirs.scale && !c.lenient {
		c.ReportInfo("TYPE_MISMATCH", fmt.Sprintf("expected scale: %d, found: %d", theirs.scale, ours.scale),
			"the decimal has the scale %d in {reader} and %d in {writer}, which needs the flag --policy lenient of `sluice schema compatibility`", ours.scale, theirs.scale)
	}
	switch reader.kind {
	case kindArray, kindMap:
		c.In("[]", func() { c.compare(reader.element, writer.element) })
	case kindFixed:
		if reader.size != writer.size {
			c.ReportInfo("FIXED_SIZE_MISMATCH", fmt.Sprintf("expected: %d, found: %d", writer.size, reader.size),
				"%s has %d bytes in {reader} and %d in {writer}", reader, reader.size, writer.size)
		}
	case kindEnum:
		c.compareSymbols(reader, writer)
	case kindRecord:
		for _, f := range reader.fields {
			c.In(f.name, func() { c.compareField(f, writer) })
		}
	default:
	}
}

func (c comparer) compareSymbols(reader, writer *node) {
	if reader.defaultSymbol != nil {
		return
	}
	var missing []string
	for _, symbol := range writer.symbols {
		if _, known := reader.positions[symbol]; !known {
			missing = append(missing, symbol)
		}
	}
	if len(missing) > 0 {
		slices.Sort(missing)
		list := strings.Join(missing, ", ")
		c.ReportInfo("MISSING_ENUM_SYMBOLS", "["+list+"]", "%s in {reader} has no default and lacks %s, which {writer} has", reader, list)
	}
}

// compareField compares a field of the reader with the writer's field of its name or alias.
func (c comparer) compareField(f *field, writer *node) {
	if !c.Spend(len(f.aliases)) {
		return
	}
	var written *field
	for _, name := range append([]string{f.name}, f.aliases...) {
		position, found := writer.positions[name]
		if !found {
			continue
		}
		if written != nil && written != writer.fields[position] {
			c.ReportInfo("NAME_MISMATCH", f.name, "the field and its aliases in {reader} match both %s and %s in {writer}", written.name, name)
			return
		}
		written = writer.fields[position]
	}
	switch {
	case written != nil:
		c.compare(f.typ, written.typ)
	case f.defaultValue == nil:
		c.ReportInfo("READER_FIELD_MISSING_DEFAULT_VALUE", f.name, "the field has no default in {reader} and is missing from {writer}")
	}
}
