package strictjson

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"
)

var (
	// ErrIncomplete is returned for data that ends before the value does.
	ErrIncomplete = errors.New("the JSON is incomplete")
	// ErrUnknownField is wrapped in the error for a member that has no field.
	ErrUnknownField = errors.New("unknown field")
	// ErrRepeatedField is wrapped in the error for a name that an object has twice.
	ErrRepeatedField = errors.New("is given twice")
	// ErrNotUnicode is wrapped in the error for bytes that are not UTF-8, and for half of a surrogate pair.
	ErrNotUnicode = errors.New("the text is not valid UTF-8")
)

// A SyntaxError reports a mistake in the text. Its message names the line unless that is the first.
type SyntaxError struct {
	Line int
	Err  error
}

func (e *SyntaxError) Error() string {
	if e.Line == 1 {
		return e.Err.Error()
	}
	return fmt.Sprintf("line %d: %v", e.Line, e.Err)
}

func (e *SyntaxError) Unwrap() error { return e.Err }

// A TypeError reports a value that does not fit its field.
type TypeError struct {
	Field string // the path of names and indexes, such as rules.0.name; "" for the whole document
	Got   string // the value's type in JSON, such as "array", and its text if only that is wrong
	cause error
}

func (e *TypeError) Error() string {
	if e.Field == "" {
		return e.cause.Error()
	}
	return e.Field + ": " + e.cause.Error()
}

func (e *TypeError) Unwrap() error { return e.cause }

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
	at := min(syntax.ByteOffset, int64(len(data)))
	return &SyntaxError{Line: 1 + bytes.Count(data[:at], []byte("\n")), Err: explainSyntax(syntax, data[at:])}
}

// explainSyntax gets the text from the mistake on, because the library exports no error for its encoding.
func explainSyntax(e *jsontext.SyntacticError, rest []byte) error {
	if errors.Is(e.Err, jsontext.ErrDuplicateName) {
		return errRepeated(e.JSONPointer)
	}
	if r, size := utf8.DecodeRune(rest); r == utf8.RuneError && size == 1 {
		return ErrNotUnicode
	}
	if half := surrogate().Find(rest); half != nil {
		return fmt.Errorf("%w: %s is half of a surrogate pair", ErrNotUnicode, half)
	}
	return e.Err
}

var surrogate = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\\u[dD][89a-fA-F][[:xdigit:]]{2}`) })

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
	got := kindNames[e.JSONKind]
	err := fmt.Errorf("want %s, got %s", jsonType(e.GoType), got)
	if len(e.JSONValue) > 0 { // of the right kind, such as 1.5 for an integer
		err = fmt.Errorf("want %s, got %.40s", jsonType(e.GoType), e.JSONValue)
		got += fmt.Sprintf(" %.40s", e.JSONValue)
	} else if e.Err != nil { // of the type's own decoder
		err = e.Err
	}
	return &TypeError{Field: strings.Join(slices.Collect(e.JSONPointer.Tokens()), "."), Got: got, cause: err}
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
