package avro

import (
	"slices"
	"strconv"
	"strings"

	"sluice/addon/registry/schema/jsontree"
	"sluice/internal/java"
)

// printSchema returns the text that Java's Schema.toString gives. Unlike the specification's Parsing
// Canonical Form, it keeps docs, defaults and properties.
func printSchema(root *node, s style) string {
	p := printer{style: s, defined: map[name]bool{}}
	p.printType(root, "")
	return string(p.out)
}

type style struct {
	normalize bool // sort aliases and properties
	inline    bool // define imported types too
}

type printer struct {
	style
	defined map[name]bool // the named types whose definitions have begun in out
	out     []byte
}

func (p *printer) raw(text string)    { p.out = append(p.out, text...) }
func (p *printer) quoted(text string) { p.out = jsontree.AppendString(p.out, text) }
func (p *printer) key(key string)     { p.raw(`,"` + key + `":`) }

// optional prints a member unless its value is nil.
func (p *printer) optional(key string, v *jsontree.Value) {
	if v != nil {
		p.key(key)
		p.out = jsontree.Style{Number: javaNumber}.Append(p.out, v)
	}
}

func printArray[T any](p *printer, elements []T, printElement func(T)) {
	p.raw("[")
	for i, element := range elements {
		if i > 0 {
			p.raw(",")
		}
		printElement(element)
	}
	p.raw("]")
}

// printType prints a type inside the namespace space.
func (p *printer) printType(n *node, space string) {
	switch {
	case n.kind == kindUnion:
		printArray(p, n.branches, func(branch *node) { p.printType(branch, space) })
	case n.imported && !p.inline || p.defined[n.name]:
		p.quoted(n.name.relativeTo(space))
	case n.kind.isNamed():
		p.printDefinition(n, space)
	case n.element == nil && len(n.properties) == 0:
		p.quoted(n.kind.String())
	default:
		p.raw(`{"type":`)
		p.quoted(n.kind.String())
		switch n.kind {
		case kindArray:
			p.key("items")
			p.printType(n.element, space)
		case kindMap:
			p.key("values")
			p.printType(n.element, space)
		default:
		}
		p.printProperties(n.properties)
		p.raw("}")
	}
}

// relativeTo returns the short name if that means the same inside the namespace.
func (n name) relativeTo(space string) string {
	if n.space == space && !slices.Contains(kindNames[:kindUndefined], n.short) {
		return n.short
	}
	return n.String()
}

func (p *printer) printDefinition(n *node, space string) {
	p.defined[n.name] = true
	p.raw(`{"type":`)
	if n.isError {
		p.quoted("error")
	} else {
		p.quoted(n.kind.String())
	}
	p.key("name")
	p.quoted(n.name.short)
	if n.name.space != space {
		p.key("namespace")
		p.quoted(n.name.space)
	}
	p.optional("doc", n.doc)
	switch n.kind {
	case kindRecord:
		p.key("fields")
		printArray(p, n.fields, func(f *field) { p.printField(f, n.name.space) })
	case kindEnum:
		p.key("symbols")
		printArray(p, n.symbols, p.quoted)
		p.optional("default", n.defaultSymbol)
	default:
		p.key("size")
		p.raw(strconv.Itoa(n.size))
	}
	p.printProperties(n.properties)
	names := n.aliases
	if p.normalize {
		names = slices.SortedFunc(slices.Values(names), func(a, b name) int { return strings.Compare(a.String(), b.String()) })
	}
	var aliases []string
	for _, alias := range names {
		text := alias.relativeTo(n.name.space)
		if alias.space == "" && n.name.space != "" {
			text = "." + text // without the dot, the alias would move into the type's namespace
		}
		aliases = append(aliases, text)
	}
	p.printAliases(aliases)
	p.raw("}")
}

func (p *printer) printField(f *field, space string) {
	p.raw(`{"name":`)
	p.quoted(f.name)
	p.key("type")
	p.printType(f.typ, space)
	p.optional("doc", f.doc)
	p.optional("default", f.defaultValue)
	if f.order != "" {
		p.key("order")
		p.quoted(f.order)
	}
	aliases := f.aliases
	if p.normalize {
		aliases = slices.Sorted(slices.Values(aliases))
	}
	p.printAliases(aliases)
	p.printProperties(f.properties)
	p.raw("}")
}

func (p *printer) printAliases(aliases []string) {
	if len(aliases) == 0 {
		return
	}
	p.key("aliases")
	printArray(p, aliases, p.quoted)
}

func (p *printer) printProperties(properties []jsontree.Value) {
	if len(properties) > 0 {
		p.raw(",")
		p.out = jsontree.Style{SortKeys: p.normalize, Number: javaNumber}.AppendMembers(p.out, properties)
	}
}

// javaNumber respells a JSON number as Java does, which reads it as an integer or as a double.
func javaNumber(spelling string) string {
	if spelling == "-0" {
		return "0"
	}
	if !strings.ContainsAny(spelling, ".eE") {
		return spelling
	}
	number, err := strconv.ParseFloat(spelling, 64)
	if err != nil {
		return spelling
	}
	return java.FormatDouble(number)
}
