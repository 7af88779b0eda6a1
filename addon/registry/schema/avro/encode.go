package avro

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/jsontree"
)

// Encode implements schema.Schema. A field that the document omits gets its default, and a member
// that is no field is an error.
func (s *Schema) Encode(document []byte, _ string) ([]byte, error) {
	return s.EncodeNext(new(Input), document)
}

// EncodeNext is Encode for the next document of an input.
func (s *Schema) EncodeNext(input *Input, document []byte) ([]byte, error) {
	v, err := jsontree.ParseDocument(document)
	if err != nil {
		return nil, err
	}
	// Defaults come from the schema, so its size counts too.
	e := encoder{document: document, budget: schema.PayloadBudget(len(document) + len(s.canonical)), seen: input.seen, out: []byte{}}
	if err := e.value(s.root, v, 0); err != nil {
		return nil, err
	}
	input.advance(e.seen)
	return e.out, nil
}

type encoder struct {
	document []byte // the text of every value that is not in a default
	budget   schema.Budget
	// inDefault is set while a field's default is encoded. There a union's value has no wrapper.
	inDefault bool
	// inWrapper is set inside the wrapper of an optional value, which only Avro's JSON encoding has.
	inWrapper bool
	seen      observations // of the input so far, without the readings of unions that have failed
	out       []byte
}

func mismatch(n *node, v *jsontree.Value) error {
	return fmt.Errorf("expected %s, got %s", n, v.Describe())
}

func (e *encoder) varint(number int) { e.out = binary.AppendVarint(e.out, int64(number)) }

func (e *encoder) text(text string) {
	e.varint(len(text))
	e.out = append(e.out, text...)
}

func (e *encoder) value(n *node, v *jsontree.Value, depth int) error {
	switch {
	case !e.budget.Spend(1 + len(v.Text)/schema.StepsPerByte):
		return schema.ErrPayloadSteps
	case depth > schema.MaxPayloadNesting:
		return schema.ErrPayloadNesting
	case len(e.out) > schema.MaxDocumentBytes:
		return schema.ErrDocumentBytes
	}
	switch {
	case n.kind == kindNull && v.Kind == jsontree.Null:
	case n.kind == kindBoolean && v.IsTrue():
		e.out = append(e.out, 1)
	case n.kind == kindBoolean && v.Kind == jsontree.Bool:
		e.out = append(e.out, 0)
	case n.kind == kindString && v.Kind == jsontree.String:
		e.text(v.Text)
	case n.kind == kindInt || n.kind == kindLong:
		return e.integer(n, v)
	case n.kind == kindFloat || n.kind == kindDouble:
		return e.float(n, v)
	case n.kind == kindBytes || n.kind == kindFixed:
		return e.binary(n, v)
	case n.kind == kindEnum && v.Kind == jsontree.String:
		return e.enum(n, v)
	case n.kind == kindUnion:
		return e.union(n, v, depth)
	case n.kind == kindRecord && v.Kind == jsontree.Object:
		return e.record(n, v, depth+1)
	case n.kind == kindArray && v.Kind == jsontree.Array, n.kind == kindMap && v.Kind == jsontree.Object:
		return e.collection(n, v, depth+1)
	default:
		return mismatch(n, v)
	}
	return nil
}

func (e *encoder) integer(n *node, v *jsontree.Value) error {
	var number int64
	var err error
	switch {
	case v.Kind == jsontree.String && n.logical.layout != "":
		number, err = n.logical.parseTime(v)
	case v.Kind == jsontree.Number:
		number, err = strconv.ParseInt(v.Text, 10, n.bits())
		if err != nil {
			err = fmt.Errorf("expected a whole number of %d bits, got %s", n.bits(), v.Describe())
		}
	default:
		err = mismatch(n, v)
	}
	e.out = binary.AppendVarint(e.out, number)
	return err
}

// specialFloat returns the value of a string that stands for a number that JSON lacks.
func specialFloat(v *jsontree.Value) (float64, bool) {
	switch v.Text {
	case "NaN":
		return math.Float64frombits(0x7ff8 << 48), true // as in Java; math.NaN has other bits
	case "Infinity":
		return math.Inf(1), true
	case "-Infinity":
		return math.Inf(-1), true
	}
	return 0, false
}

func (e *encoder) float(n *node, v *jsontree.Value) error {
	number, special := specialFloat(v)
	if !special {
		var err error
		number, err = strconv.ParseFloat(v.Text, n.bits())
		if err != nil || v.Kind != jsontree.Number {
			return mismatch(n, v)
		}
	}
	if n.kind == kindFloat {
		e.out = binary.LittleEndian.AppendUint32(e.out, math.Float32bits(float32(number)))
	} else {
		e.out = binary.LittleEndian.AppendUint64(e.out, math.Float64bits(number))
	}
	return nil
}

func (e *encoder) binary(n *node, v *jsontree.Value) error {
	convert := bytesOf
	if n.logical.precision > 0 {
		convert = e.decimal
	}
	data, err := convert(n, v)
	switch {
	case err != nil:
		return err
	case n.kind == kindBytes:
		e.varint(len(data))
	case len(data) != n.size:
		return fmt.Errorf("%s has %d bytes, not %d", n, n.size, len(data))
	}
	e.out = append(e.out, data...)
	return nil
}

func bytesOf(n *node, v *jsontree.Value) ([]byte, error) {
	if v.Kind != jsontree.String {
		return nil, mismatch(n, v)
	}
	if n.logical.isUUID {
		if data, ok := parseUUID(v.Text); ok {
			return data, nil
		}
	}
	data := make([]byte, 0, len(v.Text))
	for _, c := range v.Text {
		if c > 0xff {
			return nil, fmt.Errorf(`bytes are written as the characters \u0000 to \u00ff, and %q is not one`, c)
		}
		data = append(data, byte(c))
	}
	return data, nil
}

func (e *encoder) enum(n *node, v *jsontree.Value) error {
	index, known := n.positions[v.Text]
	if !known {
		return fmt.Errorf("%s is not a symbol of %s (%s)", v.Describe(), n, listOf(n.symbols, strings.Clone))
	}
	e.varint(index)
	return nil
}

// listOf names the first few elements, for a message.
func listOf[T any](elements []T, name func(T) string) string {
	const shown = 10
	var names []string
	for _, element := range elements[:min(len(elements), shown)] {
		names = append(names, name(element))
	}
	if len(elements) > shown {
		names = append(names, "...")
	}
	return strings.Join(names, ", ")
}

func (e *encoder) record(n *node, v *jsontree.Value, depth int) error {
	if !e.budget.Spend(len(n.fields) + len(v.Items)) {
		return schema.ErrPayloadSteps
	}
	values, unknown := n.fieldValues(v)
	if unknown != nil && !e.inDefault {
		return schema.InField(unknown.Key, fmt.Errorf("%s has no such field", n))
	}
	for i, f := range n.fields {
		if err := e.field(f, values[i], depth); err != nil {
			return schema.InField(f.name, err)
		}
	}
	return nil
}

// field encodes v, or the field's default if v is nil.
func (e *encoder) field(f *field, v *jsontree.Value, depth int) error {
	if v != nil {
		return e.value(f.typ, v, depth)
	}
	if f.defaultValue == nil {
		return errors.New("the field is missing and has no default")
	}
	outer := e.inDefault
	e.inDefault = true
	err := e.value(f.typ, f.defaultValue, depth)
	e.inDefault = outer
	return err
}

func (e *encoder) collection(n *node, v *jsontree.Value, depth int) error {
	if len(v.Items) > 0 {
		e.varint(len(v.Items))
	}
	for i := range v.Items {
		item := &v.Items[i]
		if n.kind == kindMap {
			e.text(item.Key)
		}
		err := e.value(n.element, item, depth)
		if err != nil && n.kind == kindMap {
			return schema.InField(item.Key, err)
		}
		if err != nil {
			return schema.InElement(i, err)
		}
	}
	e.varint(0)
	return nil
}
