package recordjson

import (
	"cmp"
	"context"
	"encoding/json/jsontext"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/records/recordfilter"
	"sluice/addon/registry/schemas"
)

// ErrKey marks the fault of a record whose key alone cannot be decoded.
var ErrKey = errors.New("cannot decode the key")

// Decoded is a record whose key or value may have been decoded with its schema. The part is JSON if
// its schema is not nil.
type Decoded struct {
	*kgo.Record
	KeySchema, ValueSchema *schemas.Origin
	// FromTable means that the record is a row of a table, whose cells were converted to JSON.
	FromTable bool
	// DropsPartition means that the input names a partition other than 0, and the record lacks it.
	DropsPartition bool
	// Warning is the first that Decode has got for a part, or nil.
	Warning error

	// Decode sets these if it decodes a part.
	stored     *kgo.Record
	key, value *schemas.Decoded
}

// Decode returns a copy of a record with JSON in the place of each part that has a schema. A part that
// cannot be decoded stays as it is, and fault says why. err is a failure of the registry.
func Decode(ctx context.Context, codec *schemas.Codec, r *kgo.Record, parts ...schemas.Part) (d Decoded, fault, err error) {
	d.Record = r
	for _, part := range parts {
		result, err := codec.Decode(ctx, r, part)
		switch {
		case errors.Is(err, schemas.ErrNotFramed):
			continue
		case errors.As(err, new(*schemas.RecordError)) && part == schemas.Key:
			fault = fmt.Errorf("%w: %w", ErrKey, err)
			continue
		case errors.As(err, new(*schemas.RecordError)):
			fault = fmt.Errorf("cannot decode the value: %w", err)
			continue
		case err != nil:
			return d, nil, err
		case part == schemas.Key:
			d.key, d.KeySchema = &result, &result.Origin
		default:
			d.value, d.ValueSchema = &result, &result.Origin
		}
		d.Warning = cmp.Or(d.Warning, result.Warning)
		d.stored = r
		d.Record = new(*d.Record) // the original is left for its consumer to commit or acknowledge
		part.Replace(d.Record, result.JSON)
	}
	return d, fault, nil
}

// Schema returns KeySchema or ValueSchema.
func (d Decoded) Schema(part schemas.Part) *schemas.Origin {
	if part == schemas.Key {
		return d.KeySchema
	}
	return d.ValueSchema
}

// ForFilter returns the record as a filter should see it (see schemas.Decoded.ForFilter).
func (d Decoded) ForFilter() *kgo.Record {
	if d.stored == nil {
		return d.Record
	}
	r := new(*d.Record)
	if d.key != nil {
		r = recordfilter.WithDecodedKey(r, d.key.ForFilter())
	}
	if d.value != nil {
		r.Value = d.value.ForFilter()
	}
	return r
}

// Exact returns the record with all that is needed to encode it to the same bytes again: the headers
// that name its schemas, and any payload that its JSON does not determine.
func (d Decoded) Exact() Decoded {
	if d.stored == nil {
		return d
	}
	exact := Decoded{Record: new(*d.Record)}
	exact.Headers = d.stored.Headers
	if d.key != nil {
		exact.KeySchema = new(d.key.Exact())
	}
	if d.value != nil {
		exact.ValueSchema = new(d.value.Exact())
	}
	return exact
}

// decodedLine is a Line in which a decoded key or value is JSON rather than a string.
type decodedLine struct {
	Line
	Key         any             `json:"key,omitzero"`
	KeySchema   *schemas.Origin `json:"keySchema,omitzero"`
	Value       any             `json:"value,omitzero"`
	ValueSchema *schemas.Origin `json:"valueSchema,omitzero"`
}

// AppendDecoded is Append for a record that may have been decoded.
func AppendDecoded(to []byte, d Decoded) ([]byte, error) {
	return appendMixed(to, d, d.ValueSchema != nil)
}

// AppendWithJSONValue is AppendDecoded, but also prints an object or an array without a schema as JSON,
// which drops its white space. Other values stay strings, or Parse could not tell "a" from a.
func AppendWithJSONValue(to []byte, d Decoded) ([]byte, error) {
	value := jsontext.Value(d.Value)
	nested := value.Kind() == '{' || value.Kind() == '['
	return appendMixed(to, d, d.ValueSchema != nil || nested && value.IsValid())
}

// appendMixed appends a line in which the key and the value may each be JSON or a string.
func appendMixed(to []byte, d Decoded, valueIsJSON bool) ([]byte, error) {
	if d.KeySchema == nil && !valueIsJSON {
		return Append(to, d.Record)
	}
	d = d.Exact()
	j := decodedLine{Line: lineOf(d.Record), KeySchema: d.KeySchema, ValueSchema: d.ValueSchema}
	if d.KeySchema != nil {
		j.Key = jsontext.Value(d.Key)
	} else if j.Line.Key != nil {
		j.Key = j.Line.Key
	}
	if valueIsJSON {
		j.Value = jsontext.Value(d.Value)
	} else if j.Line.Value != nil {
		j.Value = j.Line.Value
	}
	return appendLine(to, &j)
}
