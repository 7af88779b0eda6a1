package schemas

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"

	"sluice/addon/registry/schema"
)

// TypeOfFile returns the type that a schema file's name indicates, or "". A .json file is a JSON Schema
// unless it holds an Avro record, enum or fixed.
func TypeOfFile(path string, text []byte) schema.Type {
	switch strings.ToLower(filepath.Ext(path)) {
	case ".avsc", ".avro":
		return schema.Avro
	case ".proto":
		return schema.Protobuf
	case ".json", ".jsonschema":
		var top struct{ Type string }
		if json.Unmarshal(text, &top) == nil && slices.Contains([]string{"record", "enum", "fixed"}, top.Type) {
			return schema.Avro
		}
		return schema.JSON
	}
	return ""
}
