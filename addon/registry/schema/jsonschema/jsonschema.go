// Package jsonschema implements schema.Schema for JSON Schema, drafts 4, 6, 7, 2019-09 and 2020-12.
// A schema without $schema is of draft 7, as in Confluent's registry. The keyword "format" is an
// annotation and is not checked.
//
// The validator is our own because it runs on the broker's produce path. A schema of a few lines can
// make validation exponential, and the usual library cannot be stopped (see
// docs/develop/decisions/0018-schema-payloads-have-a-budget.md).
package jsonschema

import (
	"bytes"
	"encoding/json"
	"errors"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/jsontree"
)

// Schema is a parsed JSON Schema.
type Schema struct {
	root      *node
	canonical string
	// tracksEvaluated is set if some node has unevaluatedProperties or unevaluatedItems.
	tracksEvaluated bool
	instructions    int // of all patterns
	bytes           int // of the nodes and JSON values
}

// Upper bounds for the memory of a node with its sets and maps, and of a JSON value with its place in them.
const (
	bytesPerNode  = 1024
	bytesPerValue = 160
)

// absent is the value of a count whose keyword a node lacks.
const absent = -1

// A node is a schema or subschema. A field is nil, or absent, if the node lacks its keyword.
// References can make the graph cyclic.
type node struct {
	source   *jsontree.Value
	resource *resource
	never    bool // the schema false

	ref        *node
	dynamicRef *dynamicRef

	types    []string
	enum     *valueSet
	constant *valueSet

	allOf, anyOf, oneOf             []*node
	not, condition, then, otherwise *node

	minimum, maximum, exclusiveMinimum, exclusiveMaximum, multipleOf *number

	minLength, maxLength int
	pattern              *pattern

	// Every draft's keywords are stored alike: tuple is "prefixItems" or a list in "items", and
	// afterTuple is the schema of the elements after it. Without a tuple, items is that of all.
	tuple                                        []*node
	afterTuple, items, contains                  *node
	unevaluatedItems                             *node
	minItems, maxItems, minContains, maxContains int
	uniqueItems                                  bool

	properties                                                 map[string]*node
	propertyOrder                                              []string
	patternProperties                                          []patternProperty
	additionalProperties, propertyNames, unevaluatedProperties *node
	required                                                   []string
	dependencies                                               []dependency
	minProperties, maxProperties                               int
	hasDefault                                                 bool
}

type patternProperty struct {
	pattern *pattern
	schema  *node
}

// A dependency applies to an object that has the property: it names others, or has a schema.
type dependency struct {
	property string
	required []string
	schema   *node
}

// A dynamicRef is $dynamicRef or $recursiveRef. If anchor is not empty, the outermost resource
// being validated that defines it replaces target.
type dynamicRef struct {
	target *node
	anchor string
}

// Type implements schema.Schema.
func (s *Schema) Type() schema.Type { return schema.JSON }

// Canonical implements schema.Schema.
func (s *Schema) Canonical() string { return s.canonical }

// Normalized implements schema.Schema.
func (s *Schema) Normalized() string {
	return string(jsontree.Style{SortKeys: true}.Append(nil, s.root.source))
}

// Weight implements schema.Weigher. An instruction takes about as much memory as two bytes of text.
func (s *Schema) Weight() int { return 2*s.instructions + s.bytes/schema.MemoryPerTextByte }

// RecordName implements schema.Schema. The name is the schema's title.
func (s *Schema) RecordName([]byte) (string, error) {
	title := s.root.source.Get("title")
	if !title.Is(jsontree.String) {
		return "", errors.New(`the schema has no "title", which would be its record name`)
	}
	return title.Text, nil
}

// Validate implements schema.Schema.
func (s *Schema) Validate(payload []byte) error {
	document, err := jsontree.ParseDocument(payload)
	if err != nil {
		return err
	}
	v := validator{budget: schema.PayloadBudget(len(payload)), tracksEvaluated: s.tracksEvaluated}
	err = v.check(s.root, document, nil)
	if v.exceeded != nil {
		return v.exceeded
	}
	return err
}

// Decode implements schema.Schema. It returns any JSON, so that a record that violates its schema
// can still be looked at.
func (s *Schema) Decode(payload []byte) ([]byte, error) {
	if _, err := jsontree.ParseDocument(payload); err != nil {
		return nil, err
	}
	return compact(payload)
}

// Encode implements schema.Schema.
func (s *Schema) Encode(document []byte, _ string) ([]byte, error) {
	if err := s.Validate(document); err != nil {
		return nil, err
	}
	return compact(document)
}

func compact(document []byte) ([]byte, error) {
	var out bytes.Buffer
	err := json.Compact(&out, document)
	return out.Bytes(), err
}
