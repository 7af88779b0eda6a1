package format

import (
	"errors"
	"testing"

	"sluice/addon/registry/schema"
	"sluice/internal/strictjson"
)

func TestParse_RefusesHalfOfASurrogatePairUnlessItIsStored(t *testing.T) {
	for kind, text := range map[schema.Type]string{
		schema.Avro: `/* a comment */ {"type": "fixed", "name": "F", "size": 1, "doc": "\ud800"}`,
		schema.JSON: `{"title": "a", "title": "\ud800"}`,
	} {
		if _, err := Parse(schema.Source{Type: kind, Text: text}); !errors.Is(err, strictjson.ErrNotUnicode) {
			t.Errorf("%s: %v", kind, err)
		}
		if _, err := Parse(schema.Source{Type: kind, Text: text, Stored: true}); err != nil {
			t.Errorf("stored %s: %v", kind, err)
		}
	}
}
