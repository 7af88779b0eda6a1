package setup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestRead_RefusesToLeaveOutASetUpFileInJSON(t *testing.T) {
	for text, refused := range map[string]bool{
		`{"topics": [{"name": "b"}]}`: true, `{"type": "object"}`: false, `{"users": [], "id": 1}`: false, `{}`: false, `[1]`: false,
	} {
		dir := t.TempDir()
		for name, content := range map[string]string{"a.yaml": "topics: [{name: a}]", "b.JSON": text} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := Read(dir); (err != nil) != refused || refused && !strings.Contains(err.Error(), "b.JSON looks like a set-up file") {
			t.Errorf("%s: %v", text, err)
		}
		if f, err := Read(dir, filepath.Join(dir, "b.JSON")); refused && (err != nil || len(f.Topics) != 2) {
			t.Errorf("with its name as an argument: %v", err)
		}
	}
}
