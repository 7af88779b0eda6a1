// Package avro implements schema.Schema for Apache Avro. Parsing, canonical text and compatibility
// follow Avro's Java library, which is what registries and most clients use.
//
// Decode prints Avro's JSON encoding, made readable in two ways: a union of null and one other type
// has no wrapper object, and a decimal, date, time, timestamp or UUID appears as such. Encode accepts
// that form and the specification's. Both are our own so that their work has a budget (see
// docs/develop/decisions/0018-schema-payloads-have-a-budget.md).
package avro

import (
	"fmt"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/jsontree"
)

type kind uint8

const (
	kindNull kind = iota
	kindBoolean
	kindInt
	kindLong
	kindFloat
	kindDouble
	kindBytes
	kindString // the last primitive
	kindArray
	kindMap
	kindUnion
	kindRecord // the first named type
	kindEnum
	kindFixed
	kindUndefined // a name that has been used, but not yet defined; only while parsing
)

var kindNames = [...]string{
	"null", "boolean", "int", "long", "float", "double", "bytes", "string",
	"array", "map", "union", "record", "enum", "fixed", "undefined",
}

func (k kind) String() string { return kindNames[k] }
func (k kind) isNamed() bool  { return k >= kindRecord }

// A node is a type. All uses of a named type share one node, so the graph can have cycles.
type node struct {
	kind       kind
	properties []jsontree.Value // the attributes that Avro does not define
	logical    logical

	// Named types.
	name     name
	fullName string // name as text
	aliases  []name
	doc      *jsontree.Value // a string, or nil
	imported bool            // defined by a reference, so canonical text only names it

	isError       bool           // a record declared with the type "error"
	fields        []*field       // of a record
	symbols       []string       // of an enum
	positions     map[string]int // of each field or symbol by its name, and of each branch by its label
	defaultSymbol *jsontree.Value
	size          int     // of a fixed
	element       *node   // of an array or map
	branches      []*node // of a union
	// parts are the types of a record's fields, or those of one entry of an array or map.
	parts []*node
}

type field struct {
	name         string
	typ          *node
	doc          *jsontree.Value // a string, or nil
	defaultValue *jsontree.Value // nil if there is none
	order        string          // empty if ascending
	aliases      []string
	properties   []jsontree.Value
}

type name struct{ space, short string }

func (n name) String() string {
	if n.space == "" {
		return n.short
	}
	return n.space + "." + n.short
}

// label returns what a union calls the type: its full name, or else its kind.
func (n *node) label() string {
	if n.kind.isNamed() {
		return n.fullName
	}
	return n.kind.String()
}

// String describes the type in a message.
func (n *node) String() string {
	if n.kind.isNamed() {
		return n.kind.String() + " " + schema.Abbreviate(n.fullName)
	}
	return n.kind.String()
}

// isOptional reports whether a union has at most one branch besides null, so that a bare JSON value
// identifies its branch.
func (n *node) isOptional() bool {
	return len(n.branches) == 1 ||
		len(n.branches) == 2 && (n.branches[0].kind == kindNull || n.branches[1].kind == kindNull)
}

// Schema is a parsed Avro schema.
type Schema struct {
	root      *node
	canonical string
	values    int // in the JSON of the schema and its imports
}

// bytesPerValue bounds the memory of a JSON value, and of the type that it may stand for.
const bytesPerValue = 400

// Weight implements schema.Weigher.
func (s *Schema) Weight() int { return s.values * bytesPerValue / schema.MemoryPerTextByte }

// Type implements schema.Schema.
func (s *Schema) Type() schema.Type { return schema.Avro }

// Canonical implements schema.Schema.
func (s *Schema) Canonical() string { return s.canonical }

// Normalized implements schema.Schema.
func (s *Schema) Normalized() string { return printSchema(s.root, style{normalize: true}) }

// Inlined implements schema.Inliner.
func (s *Schema) Inlined() string { return printSchema(s.root, style{inline: true}) }

// RecordName implements schema.Schema.
func (s *Schema) RecordName([]byte) (string, error) {
	if s.root.kind != kindRecord {
		return "", fmt.Errorf("the schema's type is %s, and only a record has a record name", s.root)
	}
	return s.root.fullName, nil
}

// Finds implements schema.Finder. As in Java, the order of aliases and properties never matters.
func (s *Schema) Finds(stored schema.Schema, _ bool) bool {
	return s.Normalized() == stored.Normalized()
}
