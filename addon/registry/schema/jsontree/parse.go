package jsontree

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"slices"
	"strings"
	"unicode/utf8"

	"sluice/addon/registry/schema"
)

// ParseSchema parses the text of a schema. A key that an object repeats keeps its first place and
// its last value, as in the parsers of Java clients.
func ParseSchema(text string) (*Value, error) {
	root, err := parse([]byte(text), schema.MaxNesting)
	if err != nil {
		return nil, err
	}
	root.mergeRepeatedKeys()
	return root, nil
}

// ParseDocument parses a payload, or a document to be encoded. It keeps every member of an object,
// so that a check cannot be evaded by repeating a key.
func ParseDocument(data []byte) (*Value, error) {
	if len(data) > schema.MaxDocumentBytes {
		return nil, schema.Exceeded("the JSON is larger than %d bytes", schema.MaxDocumentBytes)
	}
	return parse(data, schema.MaxPayloadNesting)
}

func parse(data []byte, maxNesting int) (*Value, error) {
	if !utf8.Valid(data) {
		return nil, errors.New("the text is not valid UTF-8")
	}
	const usualPending = 16 // growing to that would take a third of the time of a small document
	b := builder{text: string(data), maxNesting: maxNesting, pending: make([]Value, 0, usualPending)}
	// Half of a surrogate pair becomes U+FFFD, because the libraries that write payloads accept it.
	err := json.Unmarshal(data, &b, jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		return nil, ErrorAt(b.text, int(syntax.ByteOffset), "invalid JSON: %w", syntax.Err)
	}
	if exceeded, ok := errors.AsType[*json.SemanticError](err); ok {
		return nil, exceeded.Err
	}
	return &b.root, err
}

// A builder makes the tree of a text. The tree's strings share that text's memory.
type builder struct {
	text       string
	maxNesting int

	root    Value
	values  int     // read so far
	pending []Value // the finished items of the open arrays and objects, outermost first
}

func (b *builder) UnmarshalJSONFrom(d *jsontext.Decoder) (err error) {
	b.root, err = b.value(d)
	return err
}

var kinds = [...]Kind{'{': Object, '[': Array, '"': String, 't': Bool, 'f': Bool, 'n': Null, '0': Number}

func (b *builder) value(d *jsontext.Decoder) (Value, error) {
	b.values++
	if b.values > schema.MaxDocumentValues {
		return Value{}, schema.Exceeded("the JSON has more than %d values", schema.MaxDocumentValues)
	}
	if kind := d.PeekKind(); kind == '{' || kind == '[' {
		return b.nested(d)
	}
	return b.scalar(d)
}

func (b *builder) scalar(d *jsontext.Decoder) (Value, error) {
	source, err := d.ReadValue()
	if err != nil {
		return Value{}, err
	}
	start := int(d.InputOffset()) - len(source)
	v := Value{Kind: kinds[source.Kind()], Offset: int32(start), Text: b.text[start : start+len(source)]}
	if v.Kind == String {
		v.Text = v.Text[1 : len(v.Text)-1]
	}
	if strings.Contains(v.Text, `\`) {
		unquoted, _ := jsontext.AppendUnquote(nil, source) // it reports half of a pair, which is allowed
		v.Text = string(unquoted)
	}
	return v, nil
}

func (b *builder) nested(d *jsontext.Decoder) (Value, error) {
	opening, err := d.ReadToken()
	if err != nil {
		return Value{}, err
	}
	v := Value{Kind: kinds[opening.Kind()], Offset: int32(d.InputOffset()) - 1}
	if d.StackDepth() > b.maxNesting {
		return v, ErrorAt(b.text, int(v.Offset), "%w", schema.Exceeded("the JSON is nested deeper than %d levels", b.maxNesting))
	}
	first := len(b.pending)
	for d.PeekKind() != '}' && d.PeekKind() != ']' {
		var key, item Value
		if v.Kind == Object {
			key, err = b.scalar(d)
		}
		if err == nil {
			item, err = b.value(d)
		}
		if err != nil {
			return v, err
		}
		item.Key = key.Text
		b.pending = append(b.pending, item)
	}
	v.Items = slices.Clone(b.pending[first:])
	b.pending = b.pending[:first]
	_, err = d.ReadToken()
	return v, err
}

// endOfString returns the offset after the string that opens at start, or the end of the text.
func endOfString(text string, start int) int {
	for i := start + 1; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '"':
			return i + 1
		}
	}
	return len(text)
}

func (v *Value) mergeRepeatedKeys() {
	for i := range v.Items {
		v.Items[i].mergeRepeatedKeys()
	}
	if v.Kind != Object || len(v.Items) < 2 {
		return
	}
	places := make(map[string]int, len(v.Items))
	merged := v.Items[:0]
	for _, member := range v.Items {
		if place, repeated := places[member.Key]; repeated {
			merged[place] = member
			continue
		}
		places[member.Key] = len(merged)
		merged = append(merged, member)
	}
	v.Items = merged
}

// BlankComments replaces // and /* */ comments with spaces, so that positions stay the same.
func BlankComments(text string) string {
	blanked := []byte(text)
	for i := 0; i < len(text); {
		end := i + 1
		switch {
		case text[i] == '"':
			end = endOfString(text, i)
		case strings.HasPrefix(text[i:], "//"):
			line, _, _ := strings.Cut(text[i:], "\n")
			end = i + len(line)
			blank(blanked[i:end])
		case strings.HasPrefix(text[i:], "/*"):
			comment, _, closed := strings.Cut(text[i+2:], "*/")
			if !closed {
				return string(blanked)
			}
			end = i + len("/*") + len(comment) + len("*/")
			blank(blanked[i:end])
		}
		i = end
	}
	return string(blanked)
}

func blank(comment []byte) {
	for i, c := range comment {
		if c != '\n' {
			comment[i] = ' '
		}
	}
}
