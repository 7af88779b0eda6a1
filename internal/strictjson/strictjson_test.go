package strictjson

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestUnmarshal_NamesTheLineOfASyntaxError(t *testing.T) {
	for text, want := range map[string]string{
		"{\n\"a\": 1,\n}\n":     "line 2: invalid character ','",
		"{\n\"a\": \"x\ny\"\n}": "line 2: invalid character",
		"{\"a\": 1,}\n":         "invalid character ','",
	} {
		if err := Unmarshal([]byte(text), new(map[string]any)); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}

func TestUnmarshal_ExplainsInTheTermsOfJSON(t *testing.T) {
	for text, want := range map[string]string{
		`{"N": 1, "data": "YQ=="}`: "<nil>",
		`{"n": 1.5}`:               "n: want a 32-bit integer, got 1.5",
		`{"n": "1"}`:               "n: want a 32-bit integer, got string",
		`{"data": 1}`:              "data: want a Base64 string, got number",
		`{"data": "!"}`:            "data: illegal base64 data at input byte 0",
		`{"m": 1}`:                 `unknown field "m"`,
		`{"n": 1, "N": 2}`:         `the field "N" is given twice`,
		`{"n": 1`:                  "the JSON is incomplete",
		``:                         "the JSON is incomplete",
		`{} {}`:                    "invalid character '{' after top-level value",
		`[]`:                       "want an object, got array",
	} {
		var v struct {
			N    int32
			Data []byte
		}
		if got := fmt.Sprint(Unmarshal([]byte(text), &v)); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestUnmarshalForeign_AcceptsWhatOtherProgramsDo(t *testing.T) {
	for text, want := range map[string]string{
		`{"n": 1, "N": 2, "other": []}`: "{2 []} <nil>",
		`{"n": null, "data": "Y\nQ=="}`: "{7 [97]} <nil>",
		`{"n": "1"}`:                    "{7 []} n: want a 32-bit integer, got string",
	} {
		v := struct {
			N    int32
			Data []byte
		}{N: 7}
		err := UnmarshalForeign([]byte(text), &v)
		if got := fmt.Sprint(v, err); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestUnmarshal_RefusesWhatIsNotUnicode(t *testing.T) {
	for text, want := range map[string]bool{
		`"é \u00e9 \ud83d\ude00 \ufffd �"`: false, `"\\ud800"`: false, `"\u12"`: false, `{]`: false,
		"\"\xe9\"": true, "\xff": true, `"\ud800"`: true, `"\ude00\ud83d"`: true, `"\\\uD800x"`: true, `{"\udfff": 1}`: true,
	} {
		for _, unmarshal := range []func([]byte, any) error{Unmarshal, UnmarshalForeign} {
			if err := unmarshal([]byte(text), new(any)); errors.Is(err, ErrNotUnicode) != want {
				t.Errorf("%q: %v", text, err)
			}
		}
	}
}

func TestTypeError_NamesTheFieldAndWhatItGot(t *testing.T) {
	for text, want := range map[string]string{`{"a/b": [1, 1.5]}`: "a/b.1 number 1.5", `{"a": {}}`: "a object", `[]`: " array"} {
		err := UnmarshalForeign([]byte(text), new(map[string][]int))
		if e, ok := errors.AsType[*TypeError](err); !ok || e.Field+" "+e.Got != want {
			t.Errorf("%s: got %#v, want %s", text, err, want)
		}
	}
}
