package recordfilter

import (
	"bytes"
	"context"
	"encoding/json/jsontext"
	"errors"
	"io"
	"regexp"

	"github.com/twmb/franz-go/pkg/kgo"
)

var (
	delimitedJSON = regexp.MustCompile(`^[ \t\r\n]*[{["]`)
	// 47e1 is a JSON number too, but programs write a point or a sign with an exponent.
	hexadecimal = regexp.MustCompile(`^[0-9]+[eE][0-9]+$`)
)

// decoder turns records into gojq's values, and pays for them. It reuses its buffers.
type decoder struct {
	budget *budget
	source bytes.Buffer // reads a document in place
	tokens jsontext.Decoder
	name   []byte // of the member being read
}

// record returns the projected part of a record.
func (d *decoder) record(r *kgo.Record, p *projection) map[string]any {
	input := map[string]any{}
	add := func(name string, value func(*projection) any) {
		if part := p.member([]byte(name)); part != nil {
			input[name] = value(part)
		}
	}
	add("key", func(p *projection) any { return d.key(r, p) })
	add("value", func(p *projection) any { return d.payload(r.Value, p) })
	add("headers", func(*projection) any { return d.headers(r.Headers) })
	add("partition", func(*projection) any { return int(r.Partition) })
	add("offset", func(*projection) any { return int(r.Offset) })
	add("timestamp", func(*projection) any { return int(r.Timestamp.UnixMilli()) })
	return input
}

// decodedKey is the key of the context value by which WithDecodedKey marks a record.
type decodedKey struct{}

// WithDecodedKey returns a copy of a record whose key is a JSON document that a schema has produced.
func WithDecodedKey(r *kgo.Record, key []byte) *kgo.Record {
	r = new(*r)
	r.Key = key
	r.Context = context.WithValue(context.Background(), decodedKey{}, true)
	return r
}

// key leaves 4711, 47e1 and null as text: only a schema can say that they are anything else.
func (d *decoder) key(r *kgo.Record, p *projection) any {
	delimited := delimitedJSON.Match(r.Key)
	if delimited || r.Context != nil && r.Context.Value(decodedKey{}) != nil {
		return d.payload(r.Key, p)
	}
	return d.text(r.Key)
}

func (d *decoder) payload(b []byte, p *projection) any {
	if hexadecimal.Match(b) {
		return d.text(b)
	}
	if v, valid := d.json(b, p); valid {
		return v
	}
	return d.text(b)
}

func (d *decoder) text(b []byte) any {
	if b == nil || !d.budget.spend(int64(len(b))) {
		return nil
	}
	return string(b)
}

// headers keeps the last of several headers with one name.
func (d *decoder) headers(headers []kgo.RecordHeader) map[string]any {
	byName := map[string]any{}
	for _, h := range headers {
		if !d.budget.spend(2 * elementUnits) {
			break
		}
		byName[h.Key] = d.text(h.Value)
	}
	return byName
}

// json returns the projected part of a document, or false unless all of the document is valid.
func (d *decoder) json(document []byte, p *projection) (v any, valid bool) {
	d.source = *bytes.NewBuffer(document)
	d.tokens.Reset(&d.source, jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	v, err := d.value(p)
	if err != nil {
		return nil, false
	}
	_, err = d.tokens.ReadToken()
	return v, errors.Is(err, io.EOF)
}

func (d *decoder) value(p *projection) (any, error) {
	if d.tokens.StackDepth() > maxDepth {
		d.budget.spend(budgetUnits)
	}
	if !d.budget.spend(elementUnits) {
		return nil, ErrTooExpensive
	}
	switch d.tokens.PeekKind() {
	case '{':
		return d.object(p)
	case '[':
		return d.array()
	default:
		return d.scalar()
	}
}

func (d *decoder) object(p *projection) (any, error) {
	object := map[string]any{}
	_, err := d.tokens.ReadToken()
	for err == nil && d.tokens.PeekKind() != '}' {
		err = d.member(object, p)
	}
	if err == nil {
		_, err = d.tokens.ReadToken()
	}
	return object, err
}

func (d *decoder) member(object map[string]any, p *projection) error {
	quoted, err := d.tokens.ReadValue()
	if err != nil {
		return err
	}
	d.name, _ = jsontext.AppendUnquote(d.name[:0], quoted) // fails only for invalid UTF-8, which it replaces
	wanted := p.member(d.name)
	if wanted == nil {
		_, err = d.tokens.ReadValue()
		return err
	}
	name := string(d.name)
	d.budget.spend(elementUnits + int64(len(name)))
	object[name], err = d.value(wanted)
	return err
}

func (d *decoder) array() (any, error) {
	array, all := []any{}, everything()
	_, err := d.tokens.ReadToken()
	for err == nil && d.tokens.PeekKind() != ']' {
		var element any
		element, err = d.value(all)
		array = append(array, element)
	}
	if err == nil {
		_, err = d.tokens.ReadToken()
	}
	return array, err
}

func (d *decoder) scalar() (any, error) {
	raw, err := d.tokens.ReadValue()
	if err != nil {
		return nil, err
	}
	if !d.budget.spend(int64(len(raw))) {
		return nil, ErrTooExpensive
	}
	switch raw.Kind() {
	case '"':
		text, _ := jsontext.AppendUnquote(nil, raw) // as for a name
		return string(text), nil
	case '0':
		return parseNumber(string(raw)), nil
	case 'n':
		return nil, nil
	default:
		return raw.Kind() == 't', nil
	}
}
