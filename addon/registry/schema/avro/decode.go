package avro

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"
	"unicode/utf8"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/jsontree"
)

var (
	errTruncated = errors.New("the payload ends before the value does")
	errVarint    = errors.New("the number is too large for its type")
	errBlockSize = errors.New("the size of a block does not match its contents")
	errNotUTF8   = errors.New("the string is not valid UTF-8")
)

// Validate implements schema.Schema. It allocates nothing for a valid payload.
func (s *Schema) Validate(payload []byte) error {
	if isPlainlyValid(s.root, payload) {
		return nil
	}
	d := decoder{rest: payload, budget: schema.PayloadBudget(len(payload))}
	return d.whole(s.root)
}

// Decode implements schema.Schema.
func (s *Schema) Decode(payload []byte) ([]byte, error) {
	d := decoder{rest: payload, budget: schema.PayloadBudget(len(payload)), printing: true}
	if err := d.whole(s.root); err != nil {
		return nil, err
	}
	return d.out, nil
}

// A decoder reads a payload, and prints it as JSON if printing is set.
type decoder struct {
	rest     []byte
	budget   schema.Budget
	printing bool
	out      []byte
}

func (d *decoder) whole(root *node) error {
	if err := d.value(root, 0); err != nil {
		return err
	}
	if len(d.rest) > 0 {
		return fmt.Errorf("the value ends before the payload does; bytes left: %d", len(d.rest))
	}
	return nil
}

func (d *decoder) print(text string) {
	if d.printing {
		d.out = append(d.out, text...)
	}
}

func (d *decoder) printKey(key string) {
	if d.printing {
		d.out = append(jsontree.AppendString(d.out, key), ':')
	}
}

func (d *decoder) value(n *node, depth int) error {
	switch {
	case !d.budget.Spend(1):
		return schema.ErrPayloadSteps
	case depth > schema.MaxPayloadNesting:
		return schema.ErrPayloadNesting
	case len(d.out) > schema.MaxDocumentBytes:
		return schema.ErrDocumentBytes
	}
	switch n.kind {
	case kindNull:
		d.print("null")
		return nil
	case kindBoolean:
		return d.boolean()
	case kindInt, kindLong:
		return d.integer(n)
	case kindFloat, kindDouble:
		return d.float(n)
	case kindString:
		return d.text()
	case kindBytes, kindFixed:
		return d.binary(n)
	case kindEnum:
		return d.enum(n)
	case kindUnion:
		return d.union(n, depth)
	case kindRecord:
		return d.record(n, depth+1)
	default:
		return d.collection(n, depth+1)
	}
}

func (d *decoder) varint() (int64, error) {
	number, size := binary.Varint(d.rest)
	switch {
	case size == 0:
		return 0, errTruncated
	case size < 0:
		return 0, errVarint
	}
	d.rest = d.rest[size:]
	return number, nil
}

// varint32 reads an int, which may not be padded beyond five bytes.
func (d *decoder) varint32() (int64, error) {
	before := len(d.rest)
	number, err := d.varint()
	if before-len(d.rest) > binary.MaxVarintLen32 || number != int64(int32(number)) {
		return 0, errVarint
	}
	return number, err
}

func (d *decoder) take(size int64) ([]byte, error) {
	if size < 0 {
		return nil, fmt.Errorf("the length is negative (%d)", size)
	}
	if size > int64(len(d.rest)) {
		return nil, errTruncated
	}
	taken := d.rest[:size]
	d.rest = d.rest[size:]
	return taken, nil
}

// choice reads the index of one of count symbols or branches.
func (d *decoder) choice(n *node, count int) (int, error) {
	index, err := d.varint32()
	if err == nil && (index < 0 || index >= int64(count)) {
		err = fmt.Errorf("the index is %d, but the %s has %d choices", index, n.kind, count)
	}
	return int(index), err
}

func (d *decoder) boolean() error {
	data, err := d.take(1)
	if err != nil {
		return err
	}
	if data[0] > 1 {
		return fmt.Errorf("a boolean is 0 or 1, not %d", data[0])
	}
	d.print(strconv.FormatBool(data[0] == 1))
	return nil
}

func (d *decoder) integer(n *node) error {
	var number int64
	var err error
	if n.kind == kindInt {
		number, err = d.varint32()
	} else {
		number, err = d.varint()
	}
	if err != nil || !d.printing {
		return err
	}
	if n.logical.layout != "" {
		if text, ok := n.logical.formatTime(number); ok {
			d.out = jsontree.AppendString(d.out, text)
			return nil
		}
	}
	d.out = strconv.AppendInt(d.out, number, 10)
	return nil
}

func (d *decoder) float(n *node) error {
	data, err := d.take(int64(n.bits() / 8))
	if err != nil || !d.printing {
		return err
	}
	var number float64
	if n.kind == kindFloat {
		number = float64(math.Float32frombits(binary.LittleEndian.Uint32(data)))
	} else {
		number = math.Float64frombits(binary.LittleEndian.Uint64(data))
	}
	switch size := math.Abs(number); {
	case math.IsNaN(number):
		d.print(`"NaN"`)
	case math.IsInf(number, 1):
		d.print(`"Infinity"`)
	case math.IsInf(number, -1):
		d.print(`"-Infinity"`)
	case size == 0 || size >= 1e-6 && size < 1e21:
		d.out = strconv.AppendFloat(d.out, number, 'f', -1, n.bits())
	default:
		d.out = strconv.AppendFloat(d.out, number, 'e', -1, n.bits())
	}
	return nil
}

// sized reads a length and that many bytes.
func (d *decoder) sized() ([]byte, error) {
	size, err := d.varint()
	if err != nil {
		return nil, err
	}
	return d.take(size)
}

func (d *decoder) text() error {
	data, err := d.sized()
	if err != nil {
		return err
	}
	if !utf8.Valid(data) {
		return errNotUTF8
	}
	if d.printing {
		d.out = jsontree.AppendString(d.out, data)
	}
	return nil
}

func (d *decoder) binary(n *node) error {
	var data []byte
	var err error
	if n.kind == kindFixed {
		data, err = d.take(int64(n.size))
	} else {
		data, err = d.sized()
	}
	if err != nil || !d.printing {
		return err
	}
	if n.logical.isUUID {
		d.out = jsontree.AppendString(d.out, formatUUID(data))
		return nil
	}
	if n.logical.precision > 0 {
		if text, ok := n.logical.formatDecimal(data); ok {
			d.print(text)
			return nil
		}
		if len(data) <= maxDecimalText { // without escapes, Encode might take the bytes for text
			d.out = appendEscaped(d.out, data)
			return nil
		}
	}
	// Avro's JSON encoding has one code point for each byte. Those outside ASCII's printable range
	// are escaped, because some are control characters to a terminal.
	d.print(`"`)
	for _, c := range data {
		if c < ' ' || c > '~' || c == '"' || c == '\\' {
			d.out = fmt.Appendf(d.out, `\u%04x`, c)
		} else {
			d.out = append(d.out, c)
		}
	}
	d.print(`"`)
	return nil
}

func (d *decoder) enum(n *node) error {
	index, err := d.choice(n, len(n.symbols))
	if err == nil && d.printing {
		d.out = jsontree.AppendString(d.out, n.symbols[index])
	}
	return err
}

func (d *decoder) union(n *node, depth int) error {
	index, err := d.choice(n, len(n.branches))
	if err != nil {
		return err
	}
	branch := n.branches[index]
	if !d.printing || branch.kind == kindNull || n.isOptional() {
		return d.value(branch, depth)
	}
	d.print("{")
	d.printKey(branch.label())
	err = d.value(branch, depth)
	d.print("}")
	return err
}

func (d *decoder) record(n *node, depth int) error {
	d.print("{")
	for i, f := range n.fields {
		if i > 0 {
			d.print(",")
		}
		d.printKey(f.name)
		if err := d.value(f.typ, depth); err != nil {
			return schema.InField(f.name, err)
		}
	}
	d.print("}")
	return nil
}

// collection reads the blocks of an array or a map.
func (d *decoder) collection(n *node, depth int) error {
	brackets := "[]"
	if n.kind == kindMap {
		brackets = "{}"
	}
	d.print(brackets[:1])
	for index := 0; ; {
		count, left, err := d.blockHeader()
		if err != nil {
			return err
		}
		if count == 0 {
			d.print(brackets[1:])
			return nil
		}
		for range count {
			if err := d.element(n, index, depth); err != nil {
				return schema.InElement(index, err)
			}
			index++
		}
		// A reader that skips the block trusts its size, and would see other data.
		if left >= 0 && left != len(d.rest) {
			return errBlockSize
		}
	}
}

// blockHeader returns the number of elements in the next block. If the block states its size, left
// is the number of bytes after the block; otherwise it is -1.
func (d *decoder) blockHeader() (count int64, left int, err error) {
	count, err = d.varint()
	if err != nil || count >= 0 {
		return count, -1, err
	}
	size, err := d.varint()
	switch {
	case err != nil:
		return 0, 0, err
	case count == math.MinInt64:
		return 0, 0, errVarint
	case size < 0 || size > int64(len(d.rest)):
		return 0, 0, errBlockSize
	}
	return -count, len(d.rest) - int(size), nil
}

func (d *decoder) element(n *node, index, depth int) error {
	if index > 0 {
		d.print(",")
	}
	if n.kind == kindMap {
		if err := d.text(); err != nil {
			return err
		}
		d.print(":")
	}
	return d.value(n.element, depth)
}
