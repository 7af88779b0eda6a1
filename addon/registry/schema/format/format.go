// Package format selects the implementation of a schema by its type, and caches parsed schemas.
package format

import (
	"encoding/json/jsontext"
	"errors"
	"fmt"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/avro"
	"sluice/addon/registry/schema/jsonschema"
	"sluice/addon/registry/schema/jsontree"
	"sluice/addon/registry/schema/protobuf"
	"sluice/internal/strictjson"
)

// Types returns the formats, in the order in which a registry lists them.
func Types() []schema.Type { return []schema.Type{schema.JSON, schema.Protobuf, schema.Avro} }

// Parse parses a schema. An empty type means Avro, as in the registry's API. The error wraps
// schema.ErrTooComplex if the source exceeds a limit.
func Parse(source schema.Source) (schema.Schema, error) {
	if !source.Stored && source.Type != schema.Protobuf {
		// The canonical text would have U+FFFD in place of what the author wrote. The format's own parser
		// reports every other mistake.
		err := strictjson.UnmarshalForeign([]byte(jsontree.BlankComments(source.Text)), new(jsontext.Value))
		if errors.Is(err, strictjson.ErrNotUnicode) {
			return nil, err
		}
	}
	switch source.Type {
	case schema.Avro, "":
		return asSchema(avro.Parse(source))
	case schema.Protobuf:
		return asSchema(protobuf.Parse(source))
	case schema.JSON:
		return asSchema(jsonschema.Parse(source))
	default:
		return nil, fmt.Errorf("unknown schema type %q; the types are %v", schema.Abbreviate(string(source.Type)), Types())
	}
}

// asSchema keeps a nil pointer from becoming a Schema that is not nil.
func asSchema[S schema.Schema](parsed S, err error) (schema.Schema, error) {
	if err != nil {
		return nil, err
	}
	return parsed, nil
}
