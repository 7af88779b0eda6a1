package avro

// Validation is on the broker's produce path, and nearly every payload is valid. This file only walks
// over a payload, without errors or output. The decoder has the last word on any that it does not accept.

import (
	"encoding/binary"
	"unicode/utf8"

	"sluice/addon/registry/schema"
)

// unsure is the position after a value that is invalid or unusual.
const unsure = -1

type skipper struct {
	data   []byte
	budget schema.Budget // spent as the decoder would
}

func isPlainlyValid(root *node, payload []byte) bool {
	s := skipper{payload, schema.PayloadBudget(len(payload)) - 1}
	return s.values([]*node{root}, 0, 0) == len(payload) && s.budget >= 0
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

// values returns the position after one value of each type, from a position on. The caller has paid their
// steps. Only nested types cost a call.
func (s *skipper) values(types []*node, at, depth int) int {
	data := s.data
	for _, n := range types {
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
		case kindBoolean:
			at = number(data, at, 1, 1)
		case kindInt:
			at = number(data, at, 5, 0x0f)
		case kindLong:
			at = number(data, at, 10, 1)
		case kindFloat:
			at = within(data, at, 4)
		case kindDouble:
			at = within(data, at, 8)
		case kindFixed:
			at = within(data, at, n.size)
		case kindString, kindBytes:
			size, start := count(data, at)
			at = within(data, start, size)
			if at != unsure && n.kind == kindString && !endsWithASCII(data[:at], size) && !utf8.Valid(data[start:at]) {
				return unsure
			}
		case kindEnum:
			var index int
			index, at = count(data, at)
			if index >= len(n.symbols) {
				return unsure
			}
		case kindRecord:
			if depth >= schema.MaxPayloadNesting || !s.budget.Spend(len(n.parts)) {
				return unsure
			}
			at = s.values(n.parts, at, depth+1)
		case kindArray, kindMap:
			at = s.collection(n, at, depth+1)
		default:
			return unsure
		}
		if at == unsure {
			break
		}
	}
	return at
}

func within(data []byte, at, size int) int {
	if at == unsure || size > len(data)-at {
		return unsure
	}
	return at + size
}

// endsWithASCII reports whether the last size bytes are surely ASCII. It reads whole words, backwards.
func endsWithASCII(data []byte, size int) bool {
	var all uint64
	for len(data) >= 8 {
		word := binary.LittleEndian.Uint64(data[len(data)-8:])
		if size <= 8 {
			return (all|word>>(64-8*uint(size)))&0x8080808080808080 == 0
		}
		all |= word
		data = data[:len(data)-8]
		size -= 8
	}
	return false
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
			at = s.values(n.parts, at, depth)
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
