package readable

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schemas"
)

// maxUnknownSchemas ends the decoding of keys that only look as if they named a schema.
// Nearly every Java Long starts with the magic byte 0, and each could cost a request.
const maxUnknownSchemas = 50

const longBytes = 8

// Schemas returns a decoder for records that name a schema in a registry. It serves one request,
// on one goroutine.
func Schemas(ctx context.Context, codec *schemas.Codec) Decoder {
	keys, values := &partDecoder{codec: codec, part: schemas.Key}, &partDecoder{codec: codec, part: schemas.Value}
	return func(r *kgo.Record) (key, value *Decoded) { return keys.decode(ctx, r), values.decode(ctx, r) }
}

// partDecoder decodes the keys or the values of a request's records.
type partDecoder struct {
	codec *schemas.Codec
	part  schemas.Part

	succeeded bool  // set by the first record that was decoded
	unknown   int   // the keys that may be a Long, and whose schema the registry lacks
	failure   error // of the registry; once set, it is not asked again
}

func (d *partDecoder) decode(ctx context.Context, r *kgo.Record) *Decoded {
	mayBeLong := d.part == schemas.Key && len(r.Key) == longBytes
	if mayBeLong && !d.succeeded && d.unknown > maxUnknownSchemas {
		return nil
	}
	if d.failure != nil {
		if data := *d.part.Of(r); len(data) > 0 && data[0] == 0 {
			return &Decoded{Err: d.failure}
		}
		return nil
	}
	decoded, err := d.codec.Decode(ctx, r, d.part)
	switch {
	case err == nil:
		d.succeeded = true
		return &Decoded{Format: formatName(decoded.Type), SchemaID: decoded.ID, Message: decoded.Message, JSON: decoded.JSON, Warning: decoded.Warning, ForFilter: decoded.ForFilter}
	case errors.Is(err, schemas.ErrNotFramed):
		return nil
	case mayBeLong && errors.Is(err, schemas.ErrUnknownSchema):
		d.unknown++
		return &Decoded{Err: err, Doubtful: true}
	case !errors.As(err, new(*schemas.RecordError)):
		d.failure = err
	}
	return &Decoded{Err: err}
}

func formatName(t schema.Type) string {
	switch t {
	case schema.Avro:
		return "Avro"
	case schema.Protobuf:
		return "Protobuf"
	default:
		return "JSON Schema"
	}
}
