package strictjson

import (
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
