package recordfilter

import "testing"

func TestUnescaped(t *testing.T) {
	for document, want := range map[string]string{
		`{"name": "Zo\u00eb", "n": 1.50}`: `{"name": "Zoë", "n": 1.50}`,
		`["\ud83d\ude00\/", "\"\\u00eb"]`: `["😀/", "\"\\u00eb"]`,
		`{"a":"plain"}`:                   "",
		`not JSON: "\u00eb`:               "",
	} {
		if got := string(Unescaped([]byte(document))); got != want {
			t.Errorf("%s: got %s, want %s", document, got, want)
		}
	}
}
