package listener

import "testing"

func TestReplaceClients(t *testing.T) {
	for listeners, want := range map[string]string{ // an empty result means refused
		"":                           "PLAINTEXT://h:1",
		"PLAINTEXT://:2, ctl://c:3":  "PLAINTEXT://h:1,ctl://c:3",
		"SASL_SSL://:2":              "",
		"PLAINTEXT://:2,client://:4": "",
	} {
		settings := map[string]string{
			"listeners": listeners, "controller.listener.names": "CTL",
			"listener.security.protocol.map": "CTL:SASL_SSL, CLIENT: sasl_plaintext",
		}
		got, err := ReplaceClients(func(key string) string { return settings[key] }, "h:1")
		if got != want || (err != nil) != (want == "") {
			t.Errorf("%q: got %q, %v; want %q", listeners, got, err, want)
		}
	}
}
