package authn

import (
	"os"
	"path/filepath"
	"reflect"
	"testing"
)

func TestParseCredential_ReadsAPasswordFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "password")
	parse := func(fields string) (any, error) {
		return ParseCredential("SCRAM-SHA-256=[name=a,salt=c2FsdA==," + fields + "]")
	}
	want, _ := parse(`password="a, b"`)
	for content, valid := range map[string]bool{"a, b": true, "a, b\r\n": true, "\ufeffa, b\nmore\n": true, "\n": false} {
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := parse("passwordfile=" + file); (err == nil) != valid || valid && !reflect.DeepEqual(got, want) {
			t.Errorf("%q: %v, %v", content, got, err)
		}
	}
	for _, fields := range []string{"passwordfile=" + file + ".missing", "password=x,passwordfile=" + file} {
		if _, err := parse(fields); err == nil {
			t.Errorf("%s is accepted", fields)
		}
	}
}
