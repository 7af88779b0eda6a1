package pipeline

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/records/recordjson"
	"sluice/addon/registry/schema"
	"sluice/addon/registry/schemas"
)

// ErrJSONOrEncoded means that data is JSON which fits a schema, and also bytes in that schema's format.
// For an Avro long, the text 2 is the encoding of 25.
var ErrJSONOrEncoded = errors.New("it may be JSON to encode, or encoded already")

// CheckAttached returns why the consumers of a topic with that schema could not read a part as it is.
func CheckAttached(attached *schemas.Local, r *kgo.Record, part schemas.Part) error {
	data := *part.Of(r)
	if data == nil || part.NamesSchema(r) {
		return nil
	}
	return attached.Validate(data)
}

// EncodeAttached gives a part of a record the format of the schema that is attached to its topic: it
// encodes JSON, and keeps bytes that are encoded already. It leaves anything else as it is too, and
// returns why the topic's consumers may fail on it. With isJSON, the caller knows that data which is
// valid JSON is meant as JSON.
func EncodeAttached(input *schemas.Input, attached *schemas.Local, r recordjson.Decoded, part schemas.Part, isJSON bool) error {
	data, from := *part.Of(r.Record), r.Schema(part)
	if data == nil {
		return nil
	}
	if from == nil && !json.Valid(data) && CheckAttached(attached, r.Record, part) == nil {
		return nil
	}
	if from == nil && !isJSON && attached.Validate(data) == nil {
		if _, err := attached.Encode(data, ""); err != nil || attached.Type() == schema.JSON {
			return nil //nolint:nilerr // only one meaning is left, or the two are the same
		}
		return fmt.Errorf("the %s: %w", part, ErrJSONOrEncoded)
	}
	err := attached.Encoder().Apply(input, r.Record, part, from)
	if err != nil && from == nil && !isJSON && !json.Valid(data) { // a syntax error would not explain binary data
		return fmt.Errorf("the %s does not fit the schema: it is not JSON, and as encoded data: %w", part, attached.Validate(data))
	}
	return err
}
