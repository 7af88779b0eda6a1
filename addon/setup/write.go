package setup

import (
	"encoding/json"
	"errors"
	"io"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Write prints a file that has no records.
func (f *File) Write(w io.Writer) error {
	encoder := yaml.NewEncoder(w)
	encoder.SetIndent(2)
	return errors.Join(encoder.Encode(f), encoder.Close())
}

type object = map[string]any

// WriteJSONSchema prints the JSON Schema of set-up files, for editors.
func WriteJSONSchema(w io.Writer) error {
	root := schemaOf(reflect.TypeFor[File](), field{})
	root["$schema"], root["title"] = "http://json-schema.org/draft-07/schema#", "Sluice set-up file"
	encoder := json.NewEncoder(w)
	encoder.SetIndent("", "  ")
	encoder.SetEscapeHTML(false)
	return encoder.Encode(root)
}

func schemaOf(t reflect.Type, f field) object {
	if own, ok := reflect.New(t).Interface().(value); ok {
		return own.jsonSchema(f)
	}
	switch t.Kind() {
	case reflect.Pointer:
		return schemaOf(t.Elem(), f)
	case reflect.Struct:
		properties, required := object{}, []string{}
		for _, f := range fieldsOf(t) {
			property := schemaOf(t.FieldByIndex(f.index).Type, f)
			property["description"] = f.doc
			properties[f.name] = property
			if f.required {
				required = append(required, f.name)
			}
		}
		return object{"type": "object", "properties": properties, "required": required, "patternProperties": object{"^x-": true}, "additionalProperties": false}
	case reflect.Slice:
		return object{"type": []string{"array", "null"}, "items": schemaOf(t.Elem(), field{})}
	case reflect.String:
		return textSchema(f)
	case reflect.Bool:
		return object{"type": "boolean"}
	case reflect.Float64:
		return object{"type": "number", "exclusiveMinimum": 0}
	default:
		return object{"type": "integer", "minimum": json.Number(f.minimum)}
	}
}

func textSchema(f field) object {
	if len(f.enum) == 0 {
		return object{"type": []string{"string", "number"}}
	}
	spellings := slices.Clone(f.enum)
	for _, text := range f.enum {
		spellings = append(spellings, strings.ToLower(text), strings.ToUpper(text))
	}
	slices.Sort(spellings)
	return object{"enum": slices.Compact(spellings)}
}
