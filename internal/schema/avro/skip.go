package avro

// Validation is on the broker's produce path, and nearly every payload is valid. This file only walks
// over a payload, without errors or output. The decoder has the last word on any that it does not accept.

import (
	"unicode/utf8"

	"sluice/internal/schema"
)

// unsure is the position after a value that is invalid or unusual.
const unsure = -1

type skipper struct {
	data   []byte
	budget schema.Budget // spent as the decoder would
}

func isPlainlyValid(root *node, payload []byte) bool {
	s := skipper{payload, schema.PayloadBudget(len(payload)) - 1}
	return s.value(root, 0, 0) == len(payload) && s.budget >= 0
}

// count reads a length or an index that is not negative and takes up to three bytes.
func count(data []byte, at int) (n, next int) {
	for shift := 0; shift < 21 && at < len(data); shift += 7 {
		b := data[at]
		at++
		n |= int(b&0x7f) << shift
		if b < 0x80 && n&1 == 0 {
			return n >> 1, at
		} else if b < 0x80 {
			break
		}
	}
	return 0, unsure
}

// number skips a varint of up to size bytes, the last of which may be up to highest.
func number(data []byte, at, size int, highest byte) int {
	for last := at + size - 1; at < len(data); at++ {
		if b := data[at]; at == last && b > highest {
			break
		} else if b < 0x80 {
			return at + 1
		}
	}
	return unsure
}

// value returns the position after the value that begins at a position. The caller has paid its step.
func (s *skipper) value(n *node, at, depth int) int {
	data := s.data
	if n.kind == kindUnion {
		var index int
		index, at = count(data, at)
		if at == unsure || index >= len(n.branches) {
			return unsure
		}
		s.budget--
		n = n.branches[index]
	}
	switch n.kind {
	case kindNull:
		return at
	case kindBoolean:
		return number(data, at, 1, 1)
	case kindInt:
		return number(data, at, 5, 0x0f)
	case kindLong:
		return number(data, at, 10, 1)
	case kindFloat:
		return within(data, at, 4)
	case kindDouble:
		return within(data, at, 8)
	case kindFixed:
		return within(data, at, n.size)
	case kindString:
		return text(data, at)
	case kindBytes:
		size, at := count(data, at)
		return within(data, at, size)
	case kindEnum:
		if index, at := count(data, at); index < len(n.symbols) {
			return at
		}
	case kindRecord:
		if depth >= schema.MaxPayloadNesting || !s.budget.Spend(len(n.fields)) {
			return unsure
		}
		for i := 0; i < len(n.fields) && at != unsure; i++ {
			at = s.value(n.fields[i].typ, at, depth+1)
		}
		return at
	case kindArray, kindMap:
		return s.collection(n, at, depth+1)
	default:
	}
	return unsure
}

func within(data []byte, at, size int) int {
	if at == unsure || size > len(data)-at {
		return unsure
	}
	return at + size
}

func text(data []byte, at int) int {
	size, at := count(data, at)
	if end := within(data, at, size); end != unsure && utf8.Valid(data[at:end]) {
		return end
	}
	return unsure
}

// collection leaves a block that states its size to the decoder.
func (s *skipper) collection(n *node, at, depth int) int {
	for at != unsure && depth <= schema.MaxPayloadNesting {
		var elements int
		elements, at = count(s.data, at)
		if elements == 0 {
			return at
		}
		if !s.budget.Spend(elements) {
			return unsure
		}
		if size := n.element.fixedBytes(); size > 0 && n.kind == kindArray && size <= len(s.data)/elements {
			at = within(s.data, at, size*elements)
			continue
		}
		for ; elements > 0 && at != unsure; elements-- {
			if n.kind == kindMap {
				at = text(s.data, at)
			}
			if at != unsure {
				at = s.value(n.element, at, depth)
			}
		}
	}
	return unsure
}

// fixedBytes returns the size of a type for which any bytes of that size are a value, or else 0.
func (n *node) fixedBytes() int {
	switch n.kind {
	case kindFloat, kindDouble:
		return n.bits() / 8
	case kindFixed:
		return n.size
	default:
		return 0
	}
}
