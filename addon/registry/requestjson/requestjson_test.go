package requestjson

import (
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"testing"
)

type body struct {
	Number *int32            `json:"number,omitempty"`
	Flag   bool              `json:"flag,omitempty"`
	Texts  map[string]string `json:"texts,omitempty"`
	Nested []body            `json:"nested,omitempty"`
	Raw    json.RawMessage   `json:"raw,omitempty"`
}

var cases = map[string]string{ // an empty result is a refusal
	`{"Number":" 7","flag":"True"}`:                     `{"number":7,"flag":true}`,
	`{"texts":{"a":2.50,"b":true,"c":"X"},"raw":["1"]}`: `{"texts":{"a":"2.50","b":"true","c":"X"},"raw":["1"]}`,
	`{"nested":[{"number":"-1"},{"number":null}]}`:      `{"nested":[{"number":-1},{}]}`,
	`{"number":"1.5"}`:                                  "",
	`{"number":"4294967297"}`:                           "",
	`{"flag":"yes"}`:                                    "",
	`{"texts":{"a":{}}}`:                                "",
	"{\"\x9c\":\"\"}":                                   "",
	`[]`:                                                "",
}

func TestUnmarshal(t *testing.T) {
	for text, want := range cases {
		var got body
		if err := Unmarshal([]byte(text), &got); (err != nil) != (want == "") || err == nil && string(encode(got)) != want {
			t.Errorf("%s: got %s, %v", text, encode(got), err)
		}
	}
	if got := fmt.Sprint(Unknown([]byte(`{"FLAG":true,"b":0,"a":"","c":null}`), new(body))); got != "[a b]" {
		t.Errorf("the unknown members are %s", got)
	}
}

// Converting never changes what the standard library can decode without replacing a character.
func FuzzConvert(f *testing.F) {
	for text := range cases {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var got, want body
		err := Unmarshal(data, &got)
		isUnicode := jsontext.Value(data).IsValid(jsontext.AllowDuplicateNames(true))
		if isUnicode && json.Unmarshal(data, &want) == nil && (err != nil || string(encode(got)) != string(encode(want))) {
			t.Errorf("got %s, %v", encode(got), err)
		}
	})
}
