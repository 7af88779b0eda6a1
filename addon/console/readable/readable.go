// Package readable turns keys and values into text for people: it decodes binary formats to JSON,
// removes needless escapes from JSON, and summarizes change events. It has no state.
package readable

import (
	"bytes"
	"encoding/json/jsontext"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/records/recordfilter"
)

// Decoded is a key or a value in a format that a Decoder has recognized.
type Decoded struct {
	Format   string // such as "Avro"
	SchemaID int32  // in a registry; 0 if there is none
	Message  string // of a Protobuf schema
	JSON     []byte // nil if Err is set
	Err      error
	Warning  error // why JSON may be wrong, or nil
	// ForFilter returns JSON as expressions should see it. If it is nil, they see JSON.
	ForFilter func() []byte
	Gist      *Summary // for a list; nil if it is that of JSON
	// Doubtful means that Err may only show that the bytes are in no known format after all.
	Doubtful bool
}

// A Decoder returns nil for a key or a value that is not in its format. To support another format,
// write a Decoder: searches, filters, columns and the pages all see records through View.
type Decoder func(*kgo.Record) (key, value *Decoded)

// View is a record as people see it.
type View struct {
	Raw *kgo.Record
	// Shown is Raw with its decoded parts replaced by their JSON.
	Shown      *kgo.Record
	Key, Value *Decoded // nil if not decoded
}

// View decodes a record. d may be nil.
func (d Decoder) View(r *kgo.Record) View {
	v := View{Raw: r, Shown: r}
	if d != nil {
		v.Key, v.Value = d(r)
	}
	if v.Key == nil && v.Value == nil {
		return v
	}
	v.Shown = new(*r)
	v.Shown.Key = v.Key.or(r.Key)
	v.Shown.Value = v.Value.or(r.Value)
	return v
}

// ForFilter returns the record that expressions see.
func (v View) ForFilter() *kgo.Record {
	if v.Shown == v.Raw {
		return v.Raw
	}
	r := new(*v.Shown)
	if v.Key != nil && v.Key.ForFilter != nil {
		r.Key = v.Key.ForFilter()
	}
	if v.Key != nil && v.Key.Err == nil {
		r = recordfilter.WithDecodedKey(r, r.Key)
	}
	if v.Value != nil && v.Value.ForFilter != nil {
		r.Value = v.Value.ForFilter()
	}
	return r
}

// HasKey reports whether text is the record's key: as it is stored, or as it is shown, with or without
// the quotes of a string.
func (v View) HasKey(text []byte) bool {
	if bytes.Equal(v.Raw.Key, text) {
		return true
	}
	if v.Key == nil || v.Key.Err != nil {
		return false
	}
	if unquoted, err := jsontext.AppendUnquote(nil, v.Key.JSON); err == nil && bytes.Equal(unquoted, text) {
		return true
	}
	shown, wanted := jsontext.Value(v.Key.JSON).Clone(), jsontext.Value(text).Clone()
	return shown.Format() == nil && wanted.Format() == nil && bytes.Equal(shown, wanted)
}

func (d *Decoded) or(raw []byte) []byte {
	if d == nil || d.Err != nil {
		return raw
	}
	return d.JSON
}

// lenient accepts the JSON that most parsers accept.
func lenient() []jsontext.Options {
	return []jsontext.Options{jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)}
}
