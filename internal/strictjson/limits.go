package strictjson

import (
	"bytes"
	"fmt"
	"io"
)

// Limits bound the shape of a JSON document. A limit on bytes alone is not enough, because the three
// bytes of `{},` decode to a whole struct. A field that is 0 sets no limit.
type Limits struct {
	Bytes  int
	Depth  int // of nested arrays and objects
	Length int // the elements of one array, or the members of one object
	Values int // the elements and members of the whole document
}

// LimitError reports a document that exceeds its Limits.
type LimitError struct{ reason string }

func (e *LimitError) Error() string { return e.reason }

// Check returns a *LimitError if data exceeds the limits. It does not validate the syntax.
func (l Limits) Check(data []byte) error {
	// Most documents are too short to exceed a limit, and the meter takes a step for each byte.
	short := !exceeds(len(data), l.Bytes) && !exceeds(len(data), l.Length) && !exceeds(len(data), l.Values)
	if short && !exceeds(bytes.Count(data, []byte("["))+bytes.Count(data, []byte("{")), l.Depth) {
		return nil
	}
	m := meter{limits: l}
	_, err := m.scan(data)
	return err
}

// Reader returns the bytes of r up to the first one that exceeds a limit, and then a *LimitError.
func (l Limits) Reader(r io.Reader) io.Reader {
	return &limitedReader{from: r, meter: meter{limits: l}}
}

type limitedReader struct {
	from     io.Reader
	meter    meter
	exceeded error // once set, every Read returns it
}

func (r *limitedReader) Read(p []byte) (int, error) {
	if r.exceeded != nil {
		return 0, r.exceeded
	}
	n, err := r.from.Read(p)
	n, r.exceeded = r.meter.scan(p[:n])
	if r.exceeded != nil {
		return n, r.exceeded
	}
	return n, err
}

// A meter measures a document without decoding it. Its counts are exact up to the first syntax
// error, where any decoder stops.
type meter struct {
	limits Limits

	bytes, values int
	lengths       []int // of the open arrays and objects, outermost first
	inString      bool  // between an opening quote and its closing one
	escaped       bool  // in a string, directly after an unescaped backslash
	// elementDue is set by an opening bracket or a comma, and cleared by the next token. It implies
	// that lengths is not empty.
	elementDue bool
}

// scan measures the next part of the document. It returns how many bytes are within the limits.
func (m *meter) scan(data []byte) (int, error) {
	for i, c := range data {
		if err := m.step(c); err != nil {
			return i, err
		}
	}
	return len(data), nil
}

func (m *meter) step(c byte) error {
	m.bytes++
	if exceeds(m.bytes, m.limits.Bytes) {
		return &LimitError{fmt.Sprintf("the JSON exceeds %d bytes", m.limits.Bytes)}
	}
	switch {
	case m.escaped:
		m.escaped = false
	case m.inString:
		m.escaped = c == '\\'
		m.inString = c != '"'
	case c == ' ' || c == '\t' || c == '\n' || c == '\r':
	case c == ',':
		m.elementDue = len(m.lengths) > 0
	case c == ']' || c == '}':
		m.elementDue = false
		m.lengths = m.lengths[:max(len(m.lengths)-1, 0)]
	default:
		return m.token(c)
	}
	return nil
}

// token handles a byte that may start a value or a member's name. An array or object counts as an
// element of its parent before it opens a level of its own.
func (m *meter) token(c byte) error {
	if m.elementDue {
		m.elementDue = false
		if err := m.countElement(); err != nil {
			return err
		}
	}
	switch c {
	case '"':
		m.inString = true
	case '[', '{':
		m.lengths = append(m.lengths, 0)
		m.elementDue = true
		if exceeds(len(m.lengths), m.limits.Depth) {
			return &LimitError{fmt.Sprintf("the JSON is nested deeper than %d levels", m.limits.Depth)}
		}
	}
	return nil
}

func (m *meter) countElement() error {
	innermost := len(m.lengths) - 1
	m.lengths[innermost]++
	m.values++
	switch {
	case exceeds(m.lengths[innermost], m.limits.Length):
		return &LimitError{fmt.Sprintf("an array or object has more than %d elements", m.limits.Length)}
	case exceeds(m.values, m.limits.Values):
		return &LimitError{fmt.Sprintf("the JSON has more than %d values", m.limits.Values)}
	}
	return nil
}

func exceeds(count, limit int) bool { return limit > 0 && count > limit }
