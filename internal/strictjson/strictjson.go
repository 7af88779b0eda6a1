// Package strictjson decodes JSON that a user wrote. It rejects unknown and repeated fields, trailing data
// and text that is not Unicode, and describes a mistake in JSON's terms instead of Go's. Limits bounds a
// document before it is decoded.
package strictjson

import (
	"bytes"
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
)

var (
	// ErrIncomplete is returned for data that ends before the value does.
	ErrIncomplete = errors.New("the JSON is incomplete")
	// ErrUnknownField is wrapped in the error for a member that has no field.
	ErrUnknownField = errors.New("unknown field")
	// ErrRepeatedField is wrapped in the error for a name that an object has twice.
	ErrRepeatedField = errors.New("is given twice")
)

// Names match in any letter case, but "keep-clients" is not "keep_clients".
var strict = json.JoinOptions(json.RejectUnknownMembers(true), json.MatchCaseInsensitiveNames(true), jsonv1.MatchCaseSensitiveDelimiter(true))

// Unmarshal decodes exactly one JSON value into v. If v has a slice or a map, the caller first
// applies Limits to data.
func Unmarshal(data []byte, v any) error { return explain(data, json.Unmarshal(data, v, strict)) }

// UnmarshalRepeated is Unmarshal for a v that keeps parts of data as text, in which names may repeat.
// Its fields must refuse a second value themselves, with jsontext.ErrDuplicateName.
func UnmarshalRepeated(data []byte, v any) error {
	return explain(data, json.Unmarshal(data, v, strict, jsontext.AllowDuplicateNames(true)))
}

func explain(data []byte, err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return ErrIncomplete
	}
	if misfit, ok := errors.AsType[*json.SemanticError](err); ok {
		return explainMisfit(misfit)
	}
	syntax, ok := errors.AsType[*jsontext.SyntacticError](err)
	if !ok {
		return err
	}
	err = syntax.Err
	if errors.Is(err, jsontext.ErrDuplicateName) {
		err = errRepeated(syntax.JSONPointer)
	}
	if breaks := bytes.Count(data[:min(syntax.ByteOffset, int64(len(data)))], []byte("\n")); breaks > 0 {
		return fmt.Errorf("line %d: %w", breaks+1, err)
	}
	return err
}

func errRepeated(at jsontext.Pointer) error {
	return fmt.Errorf("the field %q %w", at.LastToken(), ErrRepeatedField)
}

func explainMisfit(e *json.SemanticError) error {
	switch {
	case errors.Is(e.Err, json.ErrUnknownName):
		return fmt.Errorf("%w %q", ErrUnknownField, e.JSONPointer.LastToken())
	case errors.Is(e.Err, jsontext.ErrDuplicateName):
		return errRepeated(e.JSONPointer)
	}
	err := fmt.Errorf("want %s, got %s", jsonType(e.GoType), kindNames[e.JSONKind])
	if len(e.JSONValue) > 0 { // of the right kind, such as 1.5 for an integer
		err = fmt.Errorf("want %s, got %.40s", jsonType(e.GoType), e.JSONValue)
	} else if e.Err != nil { // of the type's own decoder
		err = e.Err
	}
	if e.JSONPointer == "" {
		return err
	}
	return fmt.Errorf("%s: %w", strings.ReplaceAll(string(e.JSONPointer[1:]), "/", "."), err)
}

var kindNames = map[jsontext.Kind]string{'n': "null", 't': "bool", 'f': "bool", '"': "string", '0': "number", '{': "object", '[': "array"}

func jsonType(t reflect.Type) string {
	switch kind := t.Kind(); {
	case kind == reflect.Struct || kind == reflect.Map:
		return "an object"
	case t == reflect.TypeFor[[]byte]():
		return "a Base64 string"
	case kind == reflect.Slice:
		return "an array"
	case reflect.Zero(t).CanInt():
		return fmt.Sprintf("a %d-bit integer", t.Bits())
	default:
		return "a " + kind.String()
	}
}
