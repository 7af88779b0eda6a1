package recordfilter

import (
	"bytes"
	"encoding/json/jsontext"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A Search looks for a text in records, ignoring case and JSON's escapes. It is immutable.
type Search struct {
	text []byte // in lower case
	in   string
}

// NewSearch returns nil for an empty text. in is "key", "value" or "headers", or empty for all three.
func NewSearch(text, in string) *Search {
	if text == "" {
		return nil
	}
	return &Search{bytes.ToLower([]byte(text)), in}
}

// Reads reports whether the text is looked for in a part of the records.
func (s *Search) Reads(part string) bool { return s.in == "" || s.in == part }

// Match reports whether a record has the text.
func (s *Search) Match(r *kgo.Record) bool {
	has := func(part string, b []byte) bool {
		return s.Reads(part) && (bytes.Contains(bytes.ToLower(b), s.text) || bytes.Contains(bytes.ToLower(Unescaped(b)), s.text))
	}
	inHeader := func(h kgo.RecordHeader) bool { return has("headers", []byte(h.Key)) || has("headers", h.Value) }
	return has("key", r.Key) || has("value", r.Value) || slices.ContainsFunc(r.Headers, inHeader)
}

// Unescaped returns a JSON document with escapes such as \u00eb replaced by their characters, and
// its numbers and spaces unchanged. It returns nil if b has no such escapes, or is not JSON.
func Unescaped(b []byte) []byte {
	if !bytes.Contains(b, []byte(`\u`)) && !bytes.Contains(b, []byte(`\/`)) {
		return nil
	}
	if !jsontext.Value(b).IsValid(jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)) {
		return nil
	}
	out := make([]byte, 0, len(b))
	var text []byte
	for {
		start := bytes.IndexByte(b, '"')
		if start < 0 {
			return append(out, b...)
		}
		end := start + 1
		for ; b[end] != '"'; end++ { // the document is valid, so the string ends
			if b[end] == '\\' {
				end++
			}
		}
		// Both fail only for invalid Unicode, which they replace.
		text, _ = jsontext.AppendUnquote(text[:0], b[start:end+1])
		out, _ = jsontext.AppendQuote(append(out, b[:start]...), text)
		b = b[end+1:]
	}
}
