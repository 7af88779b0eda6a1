package avro

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/jsontree"
	"sluice/internal/brief"
	"sluice/internal/java"
)

// define registers a named type, with the attributes that all named types have.
func (p *parser) define(v *jsontree.Value, space string, k kind) (*node, error) {
	full, err := p.parseName(v, space)
	if err != nil {
		return nil, err
	}
	n := p.named[full]
	// References often repeat a type that they share. Later uses get the later definition.
	if n == nil || n.imported {
		n = &node{kind: kindUndefined}
		p.named[full] = n
	}
	if n.kind != kindUndefined {
		return nil, p.errorf(v, "%s is defined twice", schema.Abbreviate(full.String()))
	}
	*n = node{
		kind: k, name: full, fullName: full.String(), doc: optionalString(v, "doc"), imported: p.importing,
		properties: otherAttributes(v, typeAttributes), positions: map[string]int{},
	}
	aliases, err := p.parseAliases(v)
	if err != nil {
		return nil, err
	}
	for _, alias := range aliases {
		n.aliases = append(n.aliases, qualify(alias, full.space))
	}
	n.aliases = brief.Distinct(n.aliases)
	return n, nil
}

func (p *parser) parseName(v *jsontree.Value, space string) (name, error) {
	text, err := p.require(v, "name", jsontree.String)
	if err != nil {
		return name{}, err
	}
	if own := optionalString(v, "namespace"); own != nil {
		space = own.Text
	}
	full := qualify(text.Text, space)
	if len(full.space) > schema.MaxNameBytes {
		return name{}, p.errorf(v, "%w", errLongName)
	}
	if _, reserved := primitive(full.String()); reserved {
		return name{}, p.errorf(text, "%q is the name of a primitive type", full)
	}
	for part := range strings.SplitSeq(full.String(), ".") {
		if err := p.checkName(text, part); err != nil {
			return name{}, err
		}
	}
	return full, nil
}

func (p *parser) parseAliases(v *jsontree.Value) ([]string, error) {
	if v.Get("aliases") == nil {
		return nil, nil
	}
	list, err := p.require(v, "aliases", jsontree.Array)
	if err != nil {
		return nil, err
	}
	var aliases []string
	for i := range list.Items {
		alias := &list.Items[i]
		if alias.Kind != jsontree.String {
			return nil, p.errorf(alias, "an alias must be a string, not %s", alias.Describe())
		}
		aliases = append(aliases, alias.Text)
	}
	return brief.Distinct(aliases), nil
}

func (p *parser) parseRecord(v *jsontree.Value, space string) (*node, error) {
	record, err := p.define(v, space, kindRecord)
	if err != nil {
		return nil, err
	}
	record.isError = v.Get("type").Text == "error"
	fields, err := p.require(v, "fields", jsontree.Array)
	if err != nil {
		return nil, err
	}
	for i := range fields.Items {
		f, err := p.parseField(&fields.Items[i], record.name.space)
		if err != nil {
			return nil, err
		}
		if !record.place(f.name) {
			return nil, p.errorf(&fields.Items[i], "%s has two fields named %s", record, schema.Abbreviate(f.name))
		}
		record.fields = append(record.fields, f)
		record.parts = append(record.parts, f.typ)
	}
	return record, nil
}

func (p *parser) parseField(v *jsontree.Value, space string) (*field, error) {
	if v.Kind != jsontree.Object {
		return nil, p.errorf(v, "a field must be an object, not %s", v.Describe())
	}
	text, err := p.require(v, "name", jsontree.String)
	if err != nil {
		return nil, err
	}
	if err := p.checkName(text, text.Text); err != nil {
		return nil, err
	}
	f := &field{name: text.Text, doc: optionalString(v, "doc"), properties: otherAttributes(v, fieldAttributes)}
	if v.Get("type") == nil {
		return nil, p.errorf(v, `field %s has no "type"`, schema.Abbreviate(f.name))
	}
	f.typ, err = p.parseType(v.Get("type"), space)
	if err != nil {
		return nil, err
	}
	f.aliases, err = p.parseAliases(v)
	if err != nil {
		return nil, err
	}
	if order := v.Get("order"); order != nil {
		switch lower := strings.ToLower(order.Text); lower {
		case "ascending":
		case "descending", "ignore":
			f.order = lower
		default:
			return nil, p.errorf(order, `"order" must be ascending, descending or ignore, not %s`, order.Describe())
		}
	}
	if value := v.Get("default"); value != nil {
		f.defaultValue = unquoteFloat(f.typ, value)
		p.defaulted = append(p.defaulted, f)
	}
	return f, nil
}

// unquoteFloat turns the quoted default of a float or double into a number, as Java does.
func unquoteFloat(typ *node, value *jsontree.Value) *jsontree.Value {
	if value.Kind != jsontree.String || typ.kind != kindFloat && typ.kind != kindDouble {
		return value
	}
	number, err := strconv.ParseFloat(value.Text, 64)
	if err != nil || math.IsNaN(number) || math.IsInf(number, 0) {
		return value
	}
	return &jsontree.Value{Kind: jsontree.Number, Offset: value.Offset, Text: java.FormatDouble(number)}
}

func (p *parser) parseEnum(v *jsontree.Value, space string) (*node, error) {
	enum, err := p.define(v, space, kindEnum)
	if err != nil {
		return nil, err
	}
	enum.properties = otherAttributes(v, enumAttributes)
	symbols, err := p.require(v, "symbols", jsontree.Array)
	if err != nil {
		return nil, err
	}
	for i := range symbols.Items {
		symbol := &symbols.Items[i]
		if symbol.Kind != jsontree.String {
			return nil, p.errorf(symbol, "a symbol must be a string, not %s", symbol.Describe())
		}
		if err := p.checkName(symbol, symbol.Text); err != nil {
			return nil, err
		}
		if !enum.place(symbol.Text) {
			return nil, p.errorf(symbol, "%s has the symbol %s twice", enum, symbol.Describe())
		}
		enum.symbols = append(enum.symbols, symbol.Text)
	}
	enum.defaultSymbol = optionalString(v, "default")
	if enum.defaultSymbol != nil && !slices.Contains(enum.symbols, enum.defaultSymbol.Text) {
		return nil, p.errorf(enum.defaultSymbol, "the default %s is not a symbol of %s", enum.defaultSymbol.Describe(), enum)
	}
	return enum, nil
}

func (p *parser) parseFixed(v *jsontree.Value, space string) (*node, error) {
	fixed, err := p.define(v, space, kindFixed)
	if err != nil {
		return nil, err
	}
	text, err := p.require(v, "size", jsontree.Number)
	if err != nil {
		return nil, err
	}
	size, err := strconv.ParseInt(text.Text, 10, 32)
	if err != nil || size < 0 {
		return nil, p.errorf(text, `"size" must be a whole number of bytes, not %s`, text.Describe())
	}
	fixed.size = int(size)
	fixed.logical = logicalType(fixed, v)
	return fixed, nil
}
