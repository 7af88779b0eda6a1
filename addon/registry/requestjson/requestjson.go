// Package requestjson decodes the body of a request as Confluent's server does. Scripts and templates quote
// numbers, or leave text unquoted, and that server converts such a scalar to the type of its field.
package requestjson

import (
	"bytes"
	"encoding/json"
	"errors"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"sluice/internal/strictjson"
)

// Unmarshal is strictjson.UnmarshalForeign, except that it converts scalars where that loses nothing.
func Unmarshal(data []byte, into any) error {
	err := strictjson.UnmarshalForeign(data, into)
	if !errors.As(err, new(*strictjson.TypeError)) {
		return err
	}
	return strictjson.UnmarshalForeign(convert(data, reflect.TypeOf(into)), into)
}

// Unknown returns the sorted names of an object's members that have a value and no field in the struct
// that into points to.
func Unknown(data []byte, into any) (names []string) {
	var members map[string]json.RawMessage
	t := reflect.TypeOf(into).Elem()
	if t.Kind() != reflect.Struct || strictjson.UnmarshalForeign(data, &members) != nil {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(members)) {
		if memberType(t, name) == nil && string(members[name]) != "null" {
			names = append(names, name)
		}
	}
	return names
}

// convert returns valid JSON with its scalars in the form that t needs. It leaves what it cannot convert,
// for the decoder to report. t may be nil.
func convert(data json.RawMessage, t reflect.Type) json.RawMessage {
	if t == nil || t == reflect.TypeFor[json.RawMessage]() {
		return data
	}
	switch t.Kind() {
	case reflect.Pointer:
		return convert(data, t.Elem())
	case reflect.Struct, reflect.Map:
		var members map[string]json.RawMessage
		if strictjson.UnmarshalForeign(data, &members) != nil {
			return data
		}
		for name, member := range members {
			members[name] = convert(member, memberType(t, name))
		}
		return encode(members)
	case reflect.Slice:
		var elements []json.RawMessage
		if strictjson.UnmarshalForeign(data, &elements) != nil {
			return data
		}
		for i, element := range elements {
			elements[i] = convert(element, t.Elem())
		}
		return encode(elements)
	default:
		return convertScalar(bytes.TrimSpace(data), t.Kind())
	}
}

func convertScalar(data json.RawMessage, kind reflect.Kind) json.RawMessage {
	if bytes.ContainsAny(data[:1], "{[n") { // an object, an array or null
		return data
	}
	var text string
	quoted := strictjson.UnmarshalForeign(data, &text) == nil
	text = strings.ToLower(strings.TrimSpace(text))
	number, notNumber := strconv.ParseInt(text, 10, 32)
	switch {
	case kind == reflect.String && !quoted:
		return encode(string(data))
	case kind == reflect.Bool && (text == "true" || text == "false"):
		return json.RawMessage(text)
	case kind == reflect.Int32 && notNumber == nil:
		return encode(number)
	}
	return data
}

// memberType returns the type into which Unmarshal decodes a member of an object, or nil.
func memberType(t reflect.Type, name string) reflect.Type {
	if t.Kind() == reflect.Map {
		return t.Elem()
	}
	for _, field := range reflect.VisibleFields(t) {
		if tag, _, _ := strings.Cut(field.Tag.Get("json"), ","); tag != "" && tag != "-" && strings.EqualFold(tag, name) {
			return field.Type
		}
	}
	return nil
}

func encode(v any) json.RawMessage {
	data, _ := json.Marshal(v) // its parts are scalars or valid JSON
	return data
}
