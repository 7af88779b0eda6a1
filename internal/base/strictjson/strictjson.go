// Package strictjson decodes JSON that a user wrote. It rejects unknown fields and trailing data,
// and describes a type mismatch in JSON's terms instead of Go's. Limits bounds a document before
// it is decoded.
package strictjson

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
)

// ErrIncomplete is returned for data that ends before the value does.
var ErrIncomplete = errors.New("the JSON is incomplete")

// Unmarshal decodes exactly one JSON value into v. If v has a slice or a map, the caller first
// applies Limits to data.
func Unmarshal(data []byte, v any) error {
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	err := d.Decode(v)
	if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		err = fmt.Errorf("want %s, got %s", jsonType(mismatch.Type), mismatch.Value)
		if mismatch.Field != "" {
			err = fmt.Errorf("%s: %w", mismatch.Field, err)
		}
	}
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		if breaks := bytes.Count(data[:min(max(syntax.Offset-1, 0), int64(len(data)))], []byte("\n")); breaks > 0 {
			err = fmt.Errorf("line %d: %w", breaks+1, err)
		}
	}
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return ErrIncomplete
	case err != nil:
		return err
	case strings.TrimSpace(string(data[d.InputOffset():])) != "":
		return errors.New("something follows the object")
	}
	return nil
}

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
