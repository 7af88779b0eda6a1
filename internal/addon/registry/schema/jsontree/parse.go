package jsontree

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"unicode/utf8"

	"sluice/internal/addon/registry/schema"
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
	if err := checkSyntax(data); err != nil {
		return nil, err
	}
	b := builder{text: string(data), maxNesting: maxNesting}
	root, err := b.value(0)
	return &root, err
}

func checkSyntax(data []byte) error {
	if !utf8.Valid(data) {
		return errors.New("the text is not valid UTF-8")
	}
	if json.Valid(data) {
		return nil
	}
	err := json.Unmarshal(data, new(json.RawMessage))
	syntax, ok := errors.AsType[*json.SyntaxError](err)
	if !ok {
		return err
	}
	return ErrorAt(string(data), int(syntax.Offset)-1, "invalid JSON: %w", err)
}

// A builder makes the tree of a text whose syntax is known to be valid.
type builder struct {
	text       string
	maxNesting int

	next    int     // the offset of the first byte not yet read
	values  int     // read so far
	pending []Value // the finished items of the open arrays and objects, outermost first
}

func (b *builder) value(depth int) (Value, error) {
	b.values++
	if b.values > schema.MaxDocumentValues {
		return Value{}, schema.Exceeded("the JSON has more than %d values", schema.MaxDocumentValues)
	}
	first := b.peek()
	v := Value{Offset: int32(b.next)}
	var err error
	switch first {
	case '{':
		v.Kind = Object
		v.Items, err = b.items(depth+1, '}')
	case '[':
		v.Kind = Array
		v.Items, err = b.items(depth+1, ']')
	case '"':
		v.Kind = String
		v.Text, err = b.quoted()
	case 't', 'f':
		v.Kind, v.Text = Bool, b.word()
	case 'n':
		v.Kind, v.Text = Null, b.word()
	default:
		v.Kind, v.Text = Number, b.word()
	}
	return v, err
}

func (b *builder) items(depth int, closing byte) ([]Value, error) {
	if depth > b.maxNesting {
		return nil, ErrorAt(b.text, b.next, "%w", schema.Exceeded("the JSON is nested deeper than %d levels", b.maxNesting))
	}
	b.next++
	first := len(b.pending)
	for b.peek() != closing {
		var key string
		var err error
		if closing == '}' {
			key, err = b.quoted()
			if err != nil {
				return nil, err
			}
		}
		item, err := b.value(depth)
		if err != nil {
			return nil, err
		}
		item.Key = key
		b.pending = append(b.pending, item)
	}
	b.next++
	items := slices.Clone(b.pending[first:])
	b.pending = b.pending[:first]
	return items, nil
}

// peek moves to the next token other than a comma or colon, and returns its first byte.
func (b *builder) peek() byte {
	for isSeparator(b.text[b.next]) {
		b.next++
	}
	return b.text[b.next]
}

func isSeparator(c byte) bool { return c <= ' ' || c == ',' || c == ':' }

func (b *builder) word() string {
	start := b.next
	for b.next < len(b.text) && !isSeparator(b.text[b.next]) && b.text[b.next] != ']' && b.text[b.next] != '}' {
		b.next++
	}
	return b.text[start:b.next]
}

func (b *builder) quoted() (string, error) {
	start := b.next
	b.next = endOfString(b.text, start)
	literal := b.text[start:b.next]
	if strings.IndexByte(literal, '\\') < 0 {
		return literal[1 : len(literal)-1], nil
	}
	var unquoted string
	err := json.Unmarshal([]byte(literal), &unquoted)
	return unquoted, err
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
