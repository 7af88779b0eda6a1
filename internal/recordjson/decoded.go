package recordjson

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/internal/client/schemas"
)

// Decoded is a record whose key or value may have been decoded with its schema. The part is JSON if
// its schema is not nil.
type Decoded struct {
	*kgo.Record
	KeySchema, ValueSchema *schemas.Origin
}

// Replace puts a decoded part into a copy of the record. The original is left for its consumer to
// commit or acknowledge.
func (d *Decoded) Replace(part schemas.Part, with schemas.Decoded) {
	d.Record = new(*d.Record)
	part.Replace(d.Record, with.JSON)
	if part == schemas.Key {
		d.KeySchema = &with.Origin
	} else {
		d.ValueSchema = &with.Origin
	}
}

// decodedLine is a Line in which a decoded key or value is JSON rather than a string.
type decodedLine struct {
	Line
	Key         any             `json:"key,omitempty"`
	KeySchema   *schemas.Origin `json:"keySchema,omitempty"`
	Value       any             `json:"value,omitempty"`
	ValueSchema *schemas.Origin `json:"valueSchema,omitempty"`
}

// AppendDecoded is Append for a record that may have been decoded.
func AppendDecoded(to []byte, d Decoded) ([]byte, error) {
	if d.KeySchema == nil && d.ValueSchema == nil {
		return Append(to, d.Record)
	}
	j := decodedLine{Line: lineOf(d.Record), KeySchema: d.KeySchema, ValueSchema: d.ValueSchema}
	if d.KeySchema != nil {
		j.Key = json.RawMessage(d.Key)
	} else if j.Line.Key != nil {
		j.Key = j.Line.Key
	}
	if d.ValueSchema != nil {
		j.Value = json.RawMessage(d.Value)
	} else if j.Line.Value != nil {
		j.Value = j.Line.Value
	}
	return appendLine(to, &j)
}
