package codec

import "encoding/binary"

// walker validates a body against a layout and estimates what decoding it would allocate.
type walker struct {
	b      []byte
	memory int
	limit  int
	// responseBytes estimates a response with a result for each array element so far.
	responseBytes int64
	depth         int  // of the arrays around the current field
	malformed     bool // truncated, or has an invalid length or null
}

// tagMemory approximates the map entry that kmsg keeps for an unknown tagged field.
const tagMemory = 64

// taggedFactor bounds the bytes allocated per byte of a known tagged field; none is an array of
// structs. The walker skips their contents: the only string among them is a cluster ID, which is
// compared and not stored.
const taggedFactor = 16

// ElementBytes estimates the size of a response element, excluding its strings.
const ElementBytes = 64

func (w *walker) walk(l *layout) {
	nameBytes := 0 // of this element's strings; the error of each of a topic's partitions may quote its name
	for i := range l.fields {
		f := &l.fields[i]
		switch f.kind {
		case fixed:
			w.skip(f.width)
		case stringField:
			n := w.skipString(f, l.flexible)
			if w.depth > 0 {
				nameBytes += n
			}
		case bytesField:
			w.skip(w.length(f, l.flexible, 4))
		case fixedArray:
			n := w.array(f, l.flexible, nameBytes)
			w.skip(n * f.width)
		case stringArray:
			for n := w.array(f, l.flexible, nameBytes); n > 0 && w.ok(); n-- {
				w.skipString(&wireField{}, l.flexible)
			}
		case structArray:
			w.depth++
			for n := w.array(f, l.flexible, nameBytes); n > 0 && w.ok(); n-- {
				w.walk(f.element)
			}
			w.depth--
		case inlineStruct:
			w.walk(f.element)
		case nullableStruct:
			if len(w.b) == 0 {
				w.malformed = true
				return
			}
			present := int8(w.b[0]) >= 0
			w.skip(1)
			if present {
				w.walk(f.element)
			}
		}
		if !w.ok() {
			return
		}
	}
	if l.flexible {
		for n := w.uvarint(); n > 0 && w.ok(); n-- {
			w.uvarint()
			size := w.uvarint()
			w.skip(size)
			w.memory += tagMemory + taggedFactor*size
		}
	}
}

func (w *walker) ok() bool { return !w.malformed && w.memory <= w.limit }

func (w *walker) skip(n int) {
	if n > len(w.b) {
		w.malformed, w.b = true, nil
		return
	}
	w.b = w.b[n:]
}

// MaxStringBytes is the longest string that Kafka reads. A compact string can be longer, but
// coordinator records cannot hold one: a longer ID would be replayed as a different ID.
const MaxStringBytes = 1<<15 - 1

// skipString skips a string, counts the copy that decoding makes, and returns its length.
func (w *walker) skipString(f *wireField, flexible bool) int {
	n := w.length(f, flexible, 2)
	w.malformed = w.malformed || n > MaxStringBytes
	w.skip(n)
	w.memory += n + 16
	return n
}

// array reads an array's length and counts the memory of its elements and the size of their results.
func (w *walker) array(f *wireField, flexible bool, nameBytes int) int {
	n := w.length(f, flexible, 4)
	if n > len(w.b) {
		w.malformed = true
		return 0
	}
	w.memory += n * f.memory
	if f.width != 1 { // single bytes, such as the types of acknowledgements, get no results
		w.responseBytes += int64(n) * int64(ElementBytes+nameBytes)
	}
	return n
}

// length reads a length or count. A valid null counts as 0.
func (w *walker) length(f *wireField, flexible bool, width int) int {
	n := w.rawLength(flexible, width)
	if n < 0 {
		w.malformed = w.malformed || !f.nullable
		return 0
	}
	return n
}

// rawLength reads a length or count. A negative result means null.
func (w *walker) rawLength(flexible bool, width int) int {
	if flexible {
		return w.uvarint() - 1
	}
	if len(w.b) < width {
		w.malformed = true
		return 0
	}
	var n int
	if width == 2 {
		n = int(int16(binary.BigEndian.Uint16(w.b)))
	} else {
		n = int(int32(binary.BigEndian.Uint32(w.b)))
	}
	w.b = w.b[width:]
	return n
}

func (w *walker) uvarint() int {
	value, n := binary.Uvarint(w.b[:min(len(w.b), binary.MaxVarintLen32)])
	if n <= 0 || value > 1<<32-1 {
		w.malformed = true
		return 0
	}
	w.b = w.b[n:]
	return int(value)
}
