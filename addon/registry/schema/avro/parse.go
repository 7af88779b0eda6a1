package avro

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/jsontree"
)

// Parse parses an Avro schema. The named types of its imports are known to it by their own names.
func Parse(source schema.Source) (*Schema, error) {
	if err := source.Check(); err != nil {
		return nil, err
	}
	named, values := map[name]*node{}, 0
	for _, imported := range source.Imports {
		p := parser{named: named, stored: true, importing: true}
		if _, err := p.parse(imported.Text); err != nil {
			return nil, fmt.Errorf("reference %q: %w", imported.Name, err)
		}
		values += p.values
	}
	p := parser{named: named, stored: source.Stored}
	root, err := p.parse(source.Text)
	if err != nil {
		return nil, err
	}
	s := &Schema{root: root, canonical: printSchema(root, style{}), values: values + p.values}
	// Printing moves each definition to its first use, which can nest the text too deep to read back.
	if len(p.earlyUses) > 0 {
		if _, err := jsontree.ParseSchema(s.canonical); err != nil {
			return nil, fmt.Errorf("with each type defined at its first use: %w", err)
		}
	}
	return s, nil
}

// A parser reads one text.
type parser struct {
	named     map[name]*node // shared by a schema and its imports
	stored    bool           // omit the checks of names and defaults
	importing bool

	text   string
	values int // in the text
	// A type may be used before its definition, so these are checked at the end.
	earlyUses []earlyUse
	defaulted []*field
}

type earlyUse struct {
	at  *jsontree.Value
	typ *node
}

func (p *parser) errorf(at *jsontree.Value, format string, args ...any) error {
	return jsontree.ErrorAt(p.text, int(at.Offset), format, args...)
}

// parseTypes leaves the names that the text does not define undefined.
func (p *parser) parseTypes(text string) (*node, error) {
	p.text = text
	tree, err := jsontree.ParseSchema(jsontree.BlankComments(text))
	if err != nil {
		return nil, err
	}
	p.values = tree.Count()
	return p.parseType(tree, "")
}

func (p *parser) parse(text string) (*node, error) {
	root, err := p.parseTypes(text)
	if err != nil {
		return nil, err
	}
	for _, use := range p.earlyUses {
		if use.typ.kind == kindUndefined {
			return nil, p.errorf(use.at, "%w", &schema.MissingError{
				Name: use.typ.fullName, Reason: use.at.Describe() + " is neither a primitive type nor a defined name",
			})
		}
	}
	if p.stored {
		return root, nil
	}
	return root, p.checkDefaults()
}

// parseType parses a type inside the namespace space.
func (p *parser) parseType(v *jsontree.Value, space string) (*node, error) {
	switch v.Kind {
	case jsontree.String:
		return p.lookUp(v, space), nil
	case jsontree.Array:
		return p.parseUnion(v, space)
	case jsontree.Object:
		return p.parseObject(v, space)
	default:
		return nil, p.errorf(v, "a type is a string, an object or an array, not %s", v.Describe())
	}
}

func primitive(text string) (kind, bool) {
	i := slices.Index(kindNames[:kindString+1], text)
	return kind(i), i >= 0
}

func qualify(text, space string) name {
	if own, short, found := strings.CutLast(text, "."); found {
		return name{own, short}
	}
	return name{space, text}
}

// lookUp returns the type that a string names. A short name that the namespace lacks may be that of
// a type without a namespace.
func (p *parser) lookUp(v *jsontree.Value, space string) *node {
	if k, ok := primitive(v.Text); ok {
		return &node{kind: k}
	}
	full := qualify(v.Text, space)
	if n := p.named[full]; n != nil {
		return n
	}
	if n := p.named[qualify(v.Text, "")]; n != nil {
		return n
	}
	n := &node{kind: kindUndefined, name: full, fullName: full.String()}
	p.named[full] = n
	p.earlyUses = append(p.earlyUses, earlyUse{v, n})
	return n
}

func (p *parser) parseUnion(v *jsontree.Value, space string) (*node, error) {
	union := &node{kind: kindUnion, positions: map[string]int{}}
	for i := range v.Items {
		branch, err := p.parseType(&v.Items[i], space)
		if err != nil {
			return nil, err
		}
		if branch.kind == kindUnion {
			return nil, p.errorf(&v.Items[i], "a union cannot contain a union")
		}
		if !union.place(branch.label()) {
			return nil, p.errorf(&v.Items[i], "the union contains %s twice", schema.Abbreviate(branch.label()))
		}
		union.branches = append(union.branches, branch)
	}
	return union, nil
}

// place gives the next position to a field, symbol or branch, unless its name already has one.
func (n *node) place(name string) bool {
	if _, taken := n.positions[name]; taken {
		return false
	}
	n.positions[name] = len(n.positions)
	return true
}

func (p *parser) parseObject(v *jsontree.Value, space string) (*node, error) {
	typeName, err := p.require(v, "type", jsontree.String)
	if err != nil {
		return nil, err
	}
	switch typeName.Text {
	case "record", "error":
		return p.parseRecord(v, space)
	case "enum":
		return p.parseEnum(v, space)
	case "fixed":
		return p.parseFixed(v, space)
	case "array":
		return p.parseCollection(v, space, kindArray, "items")
	case "map":
		return p.parseCollection(v, space, kindMap, "values")
	}
	n := p.lookUp(typeName, space)
	if !n.kind.isNamed() {
		n.properties = otherAttributes(v, typeAttributes)
		n.logical = logicalType(n, v)
	}
	return n, nil
}

func (p *parser) require(object *jsontree.Value, key string, kind jsontree.Kind) (*jsontree.Value, error) {
	v := object.Get(key)
	if v == nil {
		return nil, p.errorf(object, "the object has no %q", key)
	}
	if v.Kind != kind {
		return nil, p.errorf(v, "%q must be a JSON %s, not %s", key, kind, v.Describe())
	}
	return v, nil
}

func optionalString(object *jsontree.Value, key string) *jsontree.Value {
	if v := object.Get(key); v.Is(jsontree.String) {
		return v
	}
	return nil
}

// The attributes that Avro defines. Java drops one that does not apply to the type at hand.
var (
	typeAttributes  = []string{"type", "name", "namespace", "doc", "aliases", "fields", "items", "values", "symbols", "size"}
	enumAttributes  = append([]string{"default"}, typeAttributes...)
	fieldAttributes = []string{"type", "name", "doc", "aliases", "default", "order"}
)

func otherAttributes(object *jsontree.Value, defined []string) []jsontree.Value {
	var others []jsontree.Value
	for _, member := range object.Items {
		if !slices.Contains(defined, member.Key) {
			others = append(others, member)
		}
	}
	return others
}

func (p *parser) parseCollection(v *jsontree.Value, space string, k kind, key string) (*node, error) {
	elementType := v.Get(key)
	if elementType == nil {
		return nil, p.errorf(v, "the %s has no %q", k, key)
	}
	element, err := p.parseType(elementType, space)
	if err != nil {
		return nil, err
	}
	parts := []*node{element}
	if k == kindMap {
		parts = []*node{{kind: kindString}, element}
	}
	return &node{kind: k, element: element, parts: parts, properties: otherAttributes(v, typeAttributes)}, nil
}

func (p *parser) checkName(at *jsontree.Value, text string) error {
	if len(text) > schema.MaxNameBytes {
		return p.errorf(at, "%w", errLongName)
	}
	valid := text != ""
	for i, c := range text {
		valid = valid && (c == '_' || unicode.IsLetter(c) || i > 0 && unicode.IsDigit(c))
	}
	if valid || p.stored {
		return nil
	}
	return p.errorf(at, "%q is not a valid name: use letters, digits and _, and no digit first; a subject whose config validateNewSchemas is false "+
		"takes it, as after `sluice schema compatibility SUBJECT --validate-new-schemas=false`", schema.Abbreviate(text))
}

var errLongName = schema.Exceeded("a name is longer than %d bytes", schema.MaxNameBytes)
