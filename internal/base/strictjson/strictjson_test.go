package strictjson

import (
	"strings"
	"testing"
)

func TestUnmarshal_NamesTheLineOfASyntaxError(t *testing.T) {
	for text, want := range map[string]string{
		"{\n\"a\": 1,\n}\n":     "line 3: invalid character '}'",
		"{\n\"a\": \"x\ny\"\n}": "line 2: invalid character",
		"{\"a\": 1,}\n":         "invalid character '}'",
	} {
		if err := Unmarshal([]byte(text), new(map[string]any)); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}
