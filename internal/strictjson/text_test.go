package strictjson

import "testing"

func TestCheckText(t *testing.T) {
	for text, valid := range map[string]bool{
		`"é \u00e9 \ud83d\ude00 \ufffd"`: true, `"\\ud800"`: true, `\`: true, `\u12`: true,
		"\"\xe9\"": false, `"\ud800"`: false, `"\ude00\ud83d"`: false, `"\\\ud800x"`: false, `\ud800`: false,
	} {
		if err := CheckText([]byte(text)); (err == nil) != valid {
			t.Errorf("%q: %v", text, err)
		}
	}
}
