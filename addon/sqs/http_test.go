package sqs

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
)

func TestDecode_RefusesALoneSurrogate(t *testing.T) {
	for text, want := range map[string]bool{
		`"\ud83d\uDE00"`: false, `"\\ud83d"`: false, `"\ud7ff\n"`: false,
		`"\ud83d"`: true, `"\ude00"`: true, `"\ud83dx\ude00"`: true, `"\ud83d\ud83d\ude00"`: true, `"\ud83d\n"`: true,
	} {
		if got := decode([]byte(text), new(string)) != nil; got != want {
			t.Errorf("%s: got %v", text, got)
		}
	}
}

// Decoding never puts U+FFFD in place of something else.
func FuzzDecode(f *testing.F) {
	f.Add([]byte(`{"MessageBody":"\ud83d\ude00 \ud83d"}`))
	f.Add([]byte("{\"MessageBody\":\"\xff\"}"))
	f.Fuzz(func(t *testing.T, body []byte) {
		var in sendInput
		if decode(body, &in) != nil || bytes.Contains(body, []byte("\ufffd")) || bytes.Contains(bytes.ToLower(body), []byte(`\ufffd`)) {
			return
		}
		if strings.ContainsRune(in.MessageBody, '\ufffd') || len(body) > 0 && !json.Valid(body) {
			t.Errorf("%q became %q", body, in.MessageBody)
		}
	})
}
