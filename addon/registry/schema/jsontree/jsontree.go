// Package jsontree holds a JSON document as a tree that keeps what encoding/json drops: the order of
// keys, the spelling of numbers and the position of each value. Canonical schema text needs the
// first two, and error messages the third.
//
// A parsed tree is never modified, so it is safe for concurrent use.
package jsontree

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"sluice/addon/registry/schema"
)

// Kind is the type of a value.
type Kind uint8

// The kinds.
const (
	Null Kind = iota
	Bool
	Number
	String
	Array
	Object
)

// String returns the kind's name in JSON Schema.
func (k Kind) String() string {
	return [...]string{"null", "boolean", "number", "string", "array", "object"}[k]
}

// Value is a JSON value.
type Value struct {
	Kind   Kind
	Offset int32   // of the value's first byte in the document
	Key    string  // set if the value is a member of an object
	Text   string  // a string's contents, or the spelling of a number, boolean or null
	Items  []Value // an array's elements or an object's members, in the document's order
}

// Get returns the last member with the key, or nil if there is none or v is not an object.
func (v *Value) Get(key string) *Value {
	if !v.Is(Object) {
		return nil
	}
	for i := len(v.Items) - 1; i >= 0; i-- {
		if v.Items[i].Key == key {
			return &v.Items[i]
		}
	}
	return nil
}

// Is reports whether v is not nil and has the kind.
func (v *Value) Is(kind Kind) bool { return v != nil && v.Kind == kind }

// Count returns the number of values in the tree below v, with v itself.
func (v *Value) Count() int {
	count := 1
	for i := range v.Items {
		count += v.Items[i].Count()
	}
	return count
}

// IsTrue reports whether v is the value true.
func (v *Value) IsTrue() bool { return v.Is(Bool) && v.Text == "true" }

// Describe returns a scalar as JSON, and the kind of any other value, for a message.
func (v *Value) Describe() string {
	switch v.Kind {
	case Array, Object:
		return "an " + v.Kind.String()
	case String:
		return string(AppendString(nil, schema.Abbreviate(v.Text)))
	default:
		return schema.Abbreviate(v.Text)
	}
}

// ErrorAt returns an error that begins with the line and column of an offset in text.
func ErrorAt(text string, offset int, format string, args ...any) error {
	before := text[:min(max(offset, 0), len(text))]
	line := 1 + strings.Count(before, "\n")
	column := 1 + utf8.RuneCountInString(before[strings.LastIndexByte(before, '\n')+1:])
	return fmt.Errorf("line %d, column %d: %w", line, column, fmt.Errorf(format, args...))
}
